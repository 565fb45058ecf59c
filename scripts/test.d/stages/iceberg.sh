# shellcheck shell=bash

iceberg_e2e=./cmd/clinkctl/internal/e2e/iceberg

serve_iceberg() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  serve iceberg
  serve versitygw
}

default:iceberg() {
  serve_iceberg
  integration ./stage/iceberg $iceberg_e2e
}

long:kill-iceberg() {
  serve_iceberg
  integration_long -run '^TestKills$' $iceberg_e2e -kills 50
  integration_long -run '^TestKills$' $iceberg_e2e -kills 50 -scoped
}
