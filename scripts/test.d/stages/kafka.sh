# shellcheck shell=bash

kafka_e2e=./cmd/clinkctl/internal/e2e/kafka

default:kafka() {
  serve kafka
  integration -parallel 4 $kafka_e2e
}

long:kafka-transactions-v1() { KAFKA_TRANSACTION_VERSION=1 default:kafka; }

long:kill-kafka() {
  serve kafka
  integration_long -run '^TestKills$' $kafka_e2e -kills "${kills:-95}" -broker-kills 5
}
