# shellcheck shell=bash

# rehearse TEST runs one production rehearsal. It needs Linux with user namespaces, and 25 GB of disk.
rehearse() {
  integration_long -run "^$1\$" ./cmd/clinkctl/internal/e2e/rehearsal -megabytes "${megabytes:-2000}" -seed "${seed:-1}"
}

# A mirror has a server of its own, so that its writes stay out of the source's log.
long:rehearsal-postgres() {
  serve postgres
  export CLINKCTL_TEST_MIRROR=$CLINKCTL_TEST_POSTGRES
  serve_postgres
  rehearse TestPostgresMirror
}

rehearse_mysql() {
  serve "$1"
  export CLINKCTL_TEST_MIRROR=$CLINKCTL_TEST_MYSQL
  MYSQL_BINLOG=full serve "$1"
  rehearse TestMySQLMirror
}

long:rehearsal-mariadb() { rehearse_mysql mariadb; }
long:rehearsal-mysql() { MYSQL_VERSION=8.4 rehearse_mysql mysql; }

long:rehearsal-s3() {
  serve postgres
  serve minio
  rehearse TestExportInRanges
}

# The Iceberg readers include the release of DuckDB whose extension for S3 can be installed with pip.
long:careless-month() {
  use_python scripts/judges/iceberg-requirements.txt
  serve postgres
  serve versitygw
  integration_long ./cmd/clinkctl/internal/e2e/month -seed "${seed:-1}"
}
