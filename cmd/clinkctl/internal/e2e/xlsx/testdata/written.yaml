name: written
source:
  path: rows.ndjson
  types: ["price:decimal(9,2)", "wide:decimal(20,2)", "float:float64", "nan:float64", "nothing:string"]
sinks:
  - to: written.xlsx
    format: xlsx
    xlsx: {sheet: R&D}
