package cli

const rootExamples = `  # Look at a file, or list a database's tables; DB=postgres://user@host/shop
  clinkctl preview orders.csv
  clinkctl preview env:DB

  # Convert a file, load a table, export a table, and keep a copy of a database
  clinkctl export orders.csv orders.parquet
  clinkctl export orders.csv env:DB
  clinkctl export env:DB orders.xlsx --table orders
  clinkctl mirror env:DB env:REPORTS

  # Describe a job in a file
  clinkctl init orders.yaml

  # Export yesterday and any missed day of the last week; redo yesterday
  clinkctl run orders.yaml --keys '{date-7}..{date-1}'
  clinkctl run orders.yaml --key '{date-1}' --overwrite

  # Find out why a run failed
  clinkctl status orders.yaml

  # Keep 30 days; without --yes, this only shows what it would delete
  clinkctl forget orders.yaml --keep-within 30d --by-key-date`

// runExamples begins with the two lines that -h shows.
const runExamples = `  clinkctl run orders.yaml
  clinkctl run orders.yaml --key '{date-1}'

  # Nightly: yesterday and any missed day of the last week, within two hours
  clinkctl run orders.yaml --keys '{date-7}..{date-1}' --timeout 2h --quiet

  # Backfill three days; redo yesterday
  clinkctl run orders.yaml --keys 2026-01-01..2026-01-03
  clinkctl run orders.yaml --key '{date-1}' --overwrite

  # Without a job file, use export or mirror
  clinkctl export orders.csv orders.parquet`
