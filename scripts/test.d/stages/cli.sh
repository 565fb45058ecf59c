# shellcheck shell=bash

default:cli() {
  need gpg gnupg
  need jq
  need xxhsum xxhash
  need systemd-analyze systemd
  use_python scripts/test.d/duckdb-requirements.txt
  use_python scripts/judges/requirements.txt scripts/test.d/adbc-requirements.txt

  integration -run '^TestScriptsWithTools$|^TestSchedulingPage' ./cmd/clinkctl/internal/e2e/local

  full_build
  serve_postgres
  integration -run '^TestDocumentedCommandsWithTools$' ./cmd/clinkctl/internal/e2e/local
  gotest -short ./cmd/clinkctl/internal/{allowlist,cli,production} # with the connectors that the quick tier leaves out

  scripts/quickstart-check "${work:?}"
}
