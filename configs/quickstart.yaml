# Convert a CSV file to Parquet. A second run does nothing.
# Paths are relative to the working directory.
#
#   clinkctl run configs/quickstart.yaml
name: quickstart
source:
  path: configs/data/orders.csv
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
  - to: out/
    format: parquet
checkpoint: {rows: 200}                         # small, to produce two files
