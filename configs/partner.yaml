# Publish a full copy under a fixed name. Each key atomically replaces the previous file.
#
#   clinkctl run configs/partner.yaml --key 2026-11-30
name: partner
source: {path: configs/data/orders.csv}
sinks:
  - to: partner/orders.csv
    replace: ours                          # exit 4 if clinkctl did not write the file
    csv: {delimiter: ";"}
on_empty: write                            # never leave yesterday's rows in place
