# shellcheck shell=bash

compat=./cmd/clinkctl/internal/compat

default:compat() {
  gotest -parallel 4 $compat
  gotest -run '^TestReplay$' ./cmd/clinkctl/internal/temporal
}

long:compat() { gotest -parallel 4 $compat -long; }
