# shellcheck shell=bash

changes_e2e=./cmd/clinkctl/internal/e2e/changes

default:changes() {
  files_in_memory
  serve_postgres
  serve pgbouncer
  serve mariadb
  integration -skip '^TestBinlog' -parallel 4 $changes_e2e
}

binlog_suite() {
  files_in_memory
  serve_postgres
  MYSQL_BINLOG=full serve "$1"
  integration -parallel 4 -run '^TestBinlog' $changes_e2e
}

default:binlog-mariadb() { binlog_suite mariadb; }
conda:binlog-mysql() { MYSQL_VERSION=8.4 binlog_suite mysql; }
long:binlog-mysql-9() { binlog_suite mysql; }

long:binlog-large() {
  MYSQL_VERSION=8.4 serve mysql
  integration_long -run '^TestBinlogBeyond4GiB$' $changes_e2e
}

binlog_kills() {
  serve postgres
  serve "$1"
  integration_long -parallel 1 -run '^TestBinlogFaults' $changes_e2e -faults "${kills:-100}"
}

long:kill-binlog-mariadb() { binlog_kills mariadb; }
long:kill-binlog-mysql() { MYSQL_VERSION=8.4 binlog_kills mysql; }

long:application() {
  serve_postgres
  integration_long -parallel 3 -run '^TestApplication$' $changes_e2e -rounds "${rounds:-120}"
  MYSQL_BINLOG=full serve mariadb
  integration_long -run '^TestBinlogApplication$' $changes_e2e -rounds "${rounds:-120}"
  MYSQL_BINLOG=full MYSQL_VERSION=8.4 serve mysql
  integration_long -run '^TestBinlogApplication$' $changes_e2e -rounds "${rounds:-120}"
}

long:application-steps() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  serve_postgres
  MYSQL_BINLOG=full serve mariadb
  integration_long -run 'ApplicationInManySteps$' $changes_e2e -copies "${copies:-24}"
  MYSQL_BINLOG=full MYSQL_VERSION=8.4 serve mysql
  integration_long -run '^TestBinlog.*ApplicationInManySteps$' $changes_e2e -copies "${copies:-24}"
}

long:changes-18() { POSTGRES_VERSION=18 default:changes; }

long:kill-changes() {
  serve_postgres
  integration_long -run '^TestFaults(OfHostedMirror)?$' $changes_e2e -faults "${kills:-100}"
}

long:kill-changes-18() { POSTGRES_VERSION=18 long:kill-changes; }

long:migrations() {
  use_python $changes_e2e/testdata/requirements.txt
  serve_postgres
  integration_long -run '^TestApplicationHistory$' $changes_e2e -nights "${nights:-1000}"
}

long:changes-sinks() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  serve_postgres
  serve kafka
  MYSQL_BINLOG=full serve mariadb
  integration_long -run '^TestTo|^TestBinlogMirrorFlag$/iceberg' $changes_e2e
  integration_long -parallel 4 -run 'LostTable$' $changes_e2e -every-fault
}
