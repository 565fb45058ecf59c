# shellcheck shell=bash

# mode_cells ARG... runs the selected columns of docs/reference/modes.md. Each captures changes from PostgreSQL.
mode_cells() {
  full_build
  serve_postgres
  integration_long -parallel 4 ./cmd/clinkctl/internal/e2e/modes "$@"
}

# This stage takes every sink that has none of its own, so that a new one cannot be left out.
long:modes() {
  local server
  use_python scripts/judges/iceberg-requirements.txt
  for server in versitygw fake-gcs azurite sftp mariadb redis; do serve $server; done
  mode_cells -skip '^TestModes$/^(hdfs|webhdfs|kafka|cassandra)$'
}

long:modes-hdfs() {
  serve hdfs
  mode_cells -run '^TestModes$/^(hdfs|webhdfs)$'
}

long:modes-kafka() {
  serve kafka
  mode_cells -run '^TestModes$/^kafka$'
}

long:modes-cassandra() {
  serve cassandra
  mode_cells -run '^TestModes$/^cassandra$'
}
