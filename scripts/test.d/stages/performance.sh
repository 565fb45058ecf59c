# shellcheck shell=bash

long:memory() { scripts/bench/run --results "${work:?}" --scale "${scale:-1}" --repetitions "${repetitions:-3}" memory; }

# Fails on wrong data or excessive memory, never on time.
long:bench() {
  scripts/bench/run --scale "${scale:-0.2}" --repetitions 1 \
    csv-parquet ndjson-parquet ndjson-shuffled csv-csv csv-ndjson ndjson-csv parquet-csv
}

# The cost of run and status --check after 100 and 10,000 runs. Fails on request counts, never on time.
long:history() {
  serve versitygw
  go build -o "${work:?}/clinkctl" ./cmd/clinkctl
  integration_long ./cmd/clinkctl/internal/e2e/history -binary "$work/clinkctl" -s3-data "$work"/server-*/data
}

# Storage, memory and CPU time of four kinds of job after 100 and $runs runs. Never fails on time.
long:growth() {
  need /usr/bin/time time
  serve_postgres
  go build -o "${work:?}/clinkctl" ./cmd/clinkctl
  integration_long ./cmd/clinkctl/internal/e2e/growth -binary "$work/clinkctl" -runs "${runs:-10000}"
}
