# Export each day's file to its own directory, which appears atomically.
# The key selects the file, so the same command retries or backfills a day.
#
#   clinkctl run configs/nightly.yaml --key 2026-11-30
name: nightly
source:
  path: configs/data/daily/{key}.csv
  columns:
    - {name: order_id, type: int64, required: true}
    - {name: ordered_at, type: timestamp, required: true}
    - {name: customer, type: string, required: true}
    - {name: zip, type: string}                 # keeps leading zeros
    - {name: item, type: string}
    - {name: quantity, type: int64}
    - {name: price, type: "decimal(10,2)"}      # exact
    - {name: discount, type: "decimal(4,3)"}    # an empty field is NULL
    - {name: due_on, type: date}
    - {name: shipped_at, type: timestamp}
    - {name: paid, type: bool}
    - {name: note, type: string}
sinks:
  - to: lake/orders/dt={key}
    format: parquet
    layout: dir
    marker: _SUCCESS               # for readers that wait for one
on_empty: fail                     # exit 65 and leave the key unused
