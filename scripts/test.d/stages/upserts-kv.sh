# shellcheck shell=bash

default:redis() { upsert_suite redis TestRedis; }
default:cassandra() {
  files_in_memory
  serve cassandra
  integration -parallel 6 -run ^TestCassandra ./cmd/clinkctl/internal/e2e/upserts
  integration ./stage/cassandra
}

long:kill-redis() { upsert_kills redis TestRedis; }
long:kill-cassandra() { upsert_kills cassandra TestCassandra; }
