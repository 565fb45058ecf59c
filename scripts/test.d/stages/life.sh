# shellcheck shell=bash

# The quick stage plays a few lives on files.
lives() { integration_long -run "^$1\$" ./cmd/clinkctl/internal/e2e/life -lives "${lives:-$2}"; }

long:life() { lives TestFiles 1000; }
long:life-cursor() { lives TestCursor 1000; }
long:life-tables() { lives TestTables 2000; }
long:life-released() { lives TestReleased 50; }

long:life-s3() {
  serve versitygw
  lives TestS3 50
}

long:life-postgres() {
  serve postgres-sink
  lives TestPostgres 50
}

long:life-iceberg() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  lives TestIceberg 50
}

# TestCostOfRun holds every object and request in memory, so each mode has its own process.
long:run-cost() {
  local mode
  for mode in keyed dated incremental; do
    GOMEMLIMIT=8GiB integration_long -run "^TestCostOfRun\$/^$mode\$" ./cmd/clinkctl/internal/e2e/s3 -runs "${runs:-1000}"
  done

  serve versitygw
  integration_long -run '^TestServerCostOfHistory$' ./cmd/clinkctl/internal/e2e/s3 -keys "${keys:-2000}"
}
