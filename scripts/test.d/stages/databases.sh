# shellcheck shell=bash

databases_e2e=./cmd/clinkctl/internal/e2e/databases
database_sources=./pipeline/source/internal/sqldb

default:postgres() {
  REPLICA=yes serve_postgres
  serve pgbouncer
  serve versitygw
  integration -run '^TestPostgres' $databases_e2e $database_sources
}

mysql_suite() {
  REPLICA=yes serve "$1"
  serve versitygw
  integration -run '^TestMySQL' $databases_e2e $database_sources
}

default:mariadb() {
  serve_postgres # the source of one test
  REPLICA=yes serve mariadb
  serve versitygw
  integration -run '^TestMySQL|FromPostgresToMySQL$' $databases_e2e $database_sources
}

default:sqlite() {
  need sqlite3
  integration -run '^TestSQLite' $databases_e2e $database_sources
}

long:postgres-18() { POSTGRES_VERSION=18 default:postgres; }
long:mysql() {
  mysql_suite mysql
  integration_long -run '^TestMySQL$/^Kills$' $databases_e2e -kills "${kills:-50}"
}

long:kill-databases() {
  serve postgres
  serve mariadb
  integration_long -run '^Test(Postgres|MySQL|SQLite)$/^Kills$' $databases_e2e -kills "${kills:-50}"
}

long:kill-tables() {
  serve postgres
  serve mariadb
  integration_long -run 'LedgerKills' $databases_e2e -kills "${kills:-50}"
}

long:kill-key-ranges() {
  serve postgres
  serve mariadb
  serve versitygw
  integration_long -run '^Test(Postgres|MySQL)KeyRanges$/^Kills$' $databases_e2e -kills "${kills:-100}"
}
