# Exports the new rows of the database in DATABASE_URL through its ADBC driver.
name: adbc-orders
source:
  command:
    - configs/sources/from-adbc.py
    - postgresql
    - SELECT * FROM orders WHERE id > CAST($1 AS bigint)
    - --cursor=id
  format: parquet
  types: ["price:decimal(10,2) cast=exact"] # this driver delivers numeric as text
incremental: bookmark
start_from: "0"
sinks:
  - to: lake/orders/
