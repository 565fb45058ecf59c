# shellcheck shell=bash

temporal_e2e=./cmd/clinkctl/internal/e2e/temporal

conda:temporal() {
  files_in_memory
  full_build
  serve temporal
  serve versitygw
  serve postgres-sink
  serve kafka
  serve bastion
  use_python scripts/judges/iceberg-requirements.txt
  ICEBERG_S3=1 serve iceberg
  integration -parallel 4 ./cmd/clinkctl/internal/temporal $temporal_e2e
}

long:kill-temporal() {
  full_build
  serve temporal
  serve versitygw
  integration_long -run '^TestFaults$' $temporal_e2e -faults "${kills:-100}"
}
