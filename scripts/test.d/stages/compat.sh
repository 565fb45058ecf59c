# shellcheck shell=bash

compat=./cmd/clinkctl/internal/compat

default:api() {
  local release releases
  mapfile -t releases <$compat/releases.txt
  go test -C scripts/apidiff .
  for release in "${releases[@]}"; do
    echo "Comparing with $release"
    mkdir "${work:?}/$release"
    git archive "$release" | tar -x -C "$work/$release"
    go run -C scripts/apidiff . "$work/$release" "$PWD"
  done
}

default:compat() {
  gotest -tags slim $compat
  gotest -run '^Test(Iceberg|Interface)' $compat # which cover the connectors that slim omits
  gotest -run '^TestReplay$' ./cmd/clinkctl/internal/temporal
}
