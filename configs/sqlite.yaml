# Export one day of a SQLite table to Parquet, exactly once:
#
#   clinkctl run configs/sqlite.yaml --key 2026-11-30
name: shop
source:
  path: sqlite://configs/data/shop.db
  query: SELECT * FROM orders WHERE date(ordered_at) = {key}   # {key} is a bound parameter
sinks:
  - to: lake/shop/day={key}/
state: .clinkctl-state
