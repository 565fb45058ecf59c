# shellcheck shell=bash

pgsink_e2e=./cmd/clinkctl/internal/e2e/pgsink

default:postgres-sink() {
  files_in_memory
  serve postgres-sink
  serve pgbouncer
  integration $pgsink_e2e
}

long:postgres-sink-18() { POSTGRES_VERSION=18 default:postgres-sink; }

long:kill-postgres-sink() {
  serve postgres-sink
  integration_long -run '^TestKills$' $pgsink_e2e -kills "${kills:-200}"
}

long:table-topic-bucket() {
  serve postgres-sink
  serve kafka
  serve versitygw
  integration_long -run '^TestTableTopicAndBucket$' $pgsink_e2e
}
