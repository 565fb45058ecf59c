# shellcheck shell=bash

default:cli() {
  need jq
  need xxhsum xxhash
  need systemd-analyze systemd
  use_python scripts/test.d/duckdb-requirements.txt
  use_python scripts/judges/requirements.txt

  integration -run '^TestScriptsWithTools$|^TestSchedulingPage' ./cmd/clinkctl/internal/e2e/local

  full_build
  integration -run '^TestDocumentedCommandsWithTools$' ./cmd/clinkctl/internal/e2e/local
  gotest -short ./cmd/clinkctl/internal/{allowlist,cli,production} # with the connectors that the quick tier leaves out

  on_disk # the crash demo needs the time of its writes to kill the export
  scripts/quickstart-check "${work:?}"
}
