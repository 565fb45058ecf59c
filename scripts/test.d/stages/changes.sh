# shellcheck shell=bash

changes_e2e=./cmd/clinkctl/internal/e2e/changes

default:changes() {
  share postgres
  share mariadb
  integration -parallel 4 $changes_e2e
}

long:changes-18() { POSTGRES_VERSION=18 default:changes; }

long:kill-changes() {
  POSTGRES_WAL_LEVEL=logical serve postgres
  integration_long -run '^TestFaults$' $changes_e2e -faults "${kills:-100}"
}

long:kill-changes-18() { POSTGRES_VERSION=18 long:kill-changes; }

long:migrations() {
  use_python $changes_e2e/testdata/requirements.txt
  POSTGRES_WAL_LEVEL=logical serve postgres
  integration_long -run '^TestApplicationHistory$' $changes_e2e -nights "${nights:-1000}"
}

long:changes-sinks() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  POSTGRES_WAL_LEVEL=logical serve postgres
  serve kafka
  integration_long -run '^TestTo' $changes_e2e
}
