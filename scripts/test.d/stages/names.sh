# shellcheck shell=bash

long:kill-names() {
  serve versitygw
  serve sftp
  integration_long ./cmd/clinkctl/internal/e2e/names -kills "${kills:-50}"
}
