# Keeps a table in REPORTS equal to the collection shop.customers of the server in MONGODB_URL.
name: customers
source:
  command: [configs/sources/from-mongodb.py, shop, customers]
  format: ndjson
  columns:
    - {name: id, type: string}
    - {name: document, type: json}
incremental: bookmark
sinks:
  - {to: env:REPORTS, table: customers, mode: upsert, primary_key: [id]}
