# Add new event files to a Hive-partitioned table. Each file is exported once,
# however late it arrives, so the job needs no key.
#
#   clinkctl run configs/hourly.yaml
name: hourly
source:
  path: configs/data/events*.ndjson
  columns:
    - {name: id, type: int64, required: true}
    - {name: at, type: timestamptz, required: true}
    - {name: kind, type: string, required: true}
    - {name: customer, type: string}
sinks:
  - to: lake/events
    format: parquet
    partition_by: [kind]
incremental: files
# min_age: 5m   # set this if files are written in place instead of renamed
