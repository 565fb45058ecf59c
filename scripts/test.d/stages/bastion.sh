# shellcheck shell=bash

bastion_e2e=./cmd/clinkctl/internal/e2e/bastion

serve_bastion() {
  serve_postgres
  MYSQL_BINLOG=full serve mariadb
  serve bastion
}

default:bastion() {
  serve_bastion
  integration $bastion_e2e
}

long:kill-bastion() {
  serve_bastion
  integration_long -run '^Test(Mirrors|LostTunnel)$' $bastion_e2e -kills "${kills:-50}" -every-request
}
