# shellcheck shell=bash

# The loops spend much of their time waiting for leases, so more run at once than there are cores.
chains_e2e=(-parallel 6 ./cmd/clinkctl/internal/e2e/chains)

default:chains() {
  [ -n "${CLINKCTL_TEST_S3:-}" ] || serve versitygw
  integration "${chains_e2e[@]}"
}

long:chains() {
  serve versitygw
  integration_long "${chains_e2e[@]}" -kills "${kills:-100}"
}
