# shellcheck shell=bash

default:pgp() {
  need gpg gnupg
  integration ./cmd/clinkctl/internal/e2e/pgp
}
