# shellcheck shell=bash

compat=./cmd/clinkctl/internal/compat

# compare_api COMMIT... fails if the exported API is incompatible with that of one of these releases.
compare_api() {
  local release
  export GOGC=400 # as in gotest
  go test -C scripts/apidiff .
  for release in "$@"; do
    echo "Comparing with $release"
    mkdir "${work:?}/$release"
    git archive "$release" | tar -x -C "$work/$release"
    go run -C scripts/apidiff . "$work/$release" "$PWD"
  done
}

# The latest release is compatible with all earlier ones, so it stands for them.
default:api() { compare_api "$(tail -n 1 $compat/releases.txt)"; }

long:api() {
  local releases
  mapfile -t releases <$compat/releases.txt
  compare_api "${releases[@]}"
}

default:compat() {
  gotest -parallel 4 $compat
  gotest -run '^TestReplay$' ./cmd/clinkctl/internal/temporal
}

long:compat() { gotest -parallel 4 $compat -long; }
