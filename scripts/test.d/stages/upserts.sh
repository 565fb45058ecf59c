# shellcheck shell=bash

# upsert_suite SERVICE TEST runs a connector's tests. They mostly wait, so many run at once.
upsert_suite() {
  files_in_memory
  serve "$1"
  integration -parallel 6 -run "^$2" ./cmd/clinkctl/internal/e2e/upserts
}

# upsert_kills SERVICE TEST runs its full kill loop.
upsert_kills() {
  serve "$1"
  integration_long -run "^$2\$/^Kills\$" ./cmd/clinkctl/internal/e2e/upserts -kills "${kills:-50}"
}

# The stage quick runs the tests of the shared rules, whose names have no connector.
default:upsert-sqlite() {
  files_in_memory
  need sqlite3
  integration -parallel 4 -run '^TestSQLite' ./cmd/clinkctl/internal/e2e/upserts
}
default:upsert-postgres() { upsert_suite postgres TestPostgres; }
default:upsert-mariadb() {
  REPLICA=yes upsert_suite mariadb 'Test(MySQL|MariaDB)'
  integration ./stage/mysql
}

upsert_mysql() {
  REPLICA=yes upsert_suite mysql TestMySQL
  integration ./stage/mysql
}

conda:upsert-mysql() { MYSQL_VERSION=8.4 upsert_mysql; }
long:upsert-mysql-9() { upsert_mysql; }

long:kill-sqlite() {
  need sqlite3
  integration_long -run '^TestSQLiteKills$' ./cmd/clinkctl/internal/e2e/upserts -kills "${kills:-50}"
}
long:kill-upsert-postgres() { upsert_kills postgres TestPostgres; }
long:kill-upsert-mariadb() { upsert_kills mariadb 'TestMySQL(Replaces|AtomicAppends)?'; }
long:kill-upsert-mysql() { upsert_kills mysql 'TestMySQL(Replaces|AtomicAppends)?'; }

long:kill-retraction() {
  serve postgres
  serve mariadb
  integration_long -run '^Test(Postgres|MySQL)$/^Violations$/^Killed' ./cmd/clinkctl/internal/e2e/upserts -retraction-step "${RETRACTION_STEP:-1}"
}

long:twins() {
  serve postgres
  serve mariadb
  integration_long -parallel 4 -run '^Test(Postgres|MySQL)Twin$' ./cmd/clinkctl/internal/e2e/upserts -twins "${schemas:-300}"
}
