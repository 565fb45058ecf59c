# shellcheck shell=bash

default:redis() { upsert_suite redis TestRedis; }
default:cassandra() {
  upsert_suite cassandra TestCassandra
  integration ./stage/cassandra
}

long:kill-redis() { upsert_kills redis TestRedis; }
long:kill-cassandra() { upsert_kills cassandra TestCassandra; }
