# Keep the state in the bucket, so that a new container on any host can resume the run.
#
#   clinkctl run configs/container.yaml --key 2026-11-30
name: container
source: {path: "configs/data/daily/{key}.csv"}
sinks:
  - to: s3://lake/orders   # use your own bucket; set AWS_ENDPOINT_URL if it is not on AWS
    format: parquet
state: sink
