# shellcheck shell=bash

check_format() {
  if gofmt -l . | grep .; then
    echo "Run gofmt -w on these files." >&2
    return 1
  fi
}

# Compiling first also keeps the stages that run at once from compiling the same packages.
default:build() {
  export GOGC=400 # as in gotest
  check_format
  go list -export ./... >/dev/null # go build would also link every program
  go list -export -tags slim ./cmd/clinkctl/... >/dev/null
}

default:quick() {
  is_selected default:build || check_format

  # The stages compat, s3 and webhdfs run these slower suites in full.
  local packages others='/(compat|(e2e|stage)/(s3|webhdfs)(/.*)?)$'
  if is_selected default:unit; then others+='|/clinkctl/(pipeline(/.*)?|publish)$'; fi
  if is_selected default:cli; then others+='|/internal/(allowlist|cli|production)$'; fi
  if is_selected default:chains; then others+='|/e2e/chains$'; fi
  if is_selected default:file; then others+='|/(stage/file|runstate/vfs)$'; fi

  mapfile -t packages < <(go list -e -tags slim ./... | grep -vE "$others")
  gotest -short -tags slim "${packages[@]}"
}

default:race() {
  need gcc build-essential
  # No other stage shares these packages, and the detector's reports need no debug information.
  export CGO_ENABLED=1 GOFLAGS="$GOFLAGS -gcflags=all=-dwarf=false"
  gotest -race -short -skip 'EveryByte|PlainEncoding' ./publish ./runstate ./runstate/objects
  # The other tests repeat these code paths at each fault point; --long race runs them all.
  gotest -race -short -run 'Workers|EveryFormat|Two|Concurrent|Stalled|TakenOver|Stop|Progress|Wait' ./pipeline
  gotest -race -run InParallel ./format/parquet
  gotest -race -run Body ./stage/webhdfs

  # Packages without tests would only be compiled, and repocheck would compile the whole program again.
  local tested
  mapfile -t tested < <(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./internal/... | grep -v /repocheck)
  gotest -race -short "${tested[@]}"
}

# The tests on servers kill most of the processes that they start, so an exit code cannot report a race. Files do.
log_races() {
  need gcc build-essential
  export CGO_ENABLED=1 GORACE="log_path=${work:?}/race atexit_sleep_ms=0"
}

# The coordinator's rules get wider sweeps than those of the stage quick. --long unit widens all.
default:unit() {
  gotest ./pipeline/... ./publish
  gotest -short -timeout 10m -run "$(mirror_tests)" -skip AtEveryOperation ./pipeline -width 1
}

# mirror_tests prints a pattern for the tests on the doubles of tables and logs.
mirror_tests() {
  echo "^($(grep -hoP '^func \KTest\w+' pipeline/{mirror_*,take_back}_test.go | paste -sd'|'))\$"
}

default:model() { go test -C model -json ./... | go run ./scripts/gotest; }

long:unit() { gotest -tags long -timeout 1h ./...; }

# Runs `go test ./...` on a clone of HEAD as a newcomer does: with no flags, and with Go's own timeout.
long:go-test() {
  git clone --quiet . "${work:?}/clone"
  cd "$work/clone" || return
  env -u CGO_ENABLED GOFLAGS=-count=1 GOMAXPROCS=2 go test ./...
}

long:race() {
  need gcc build-essential
  export CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 # each process that a test starts would sleep for a second
  gotest -race -short -timeout 1h ./format ./runstate/... ./stage/... ./publish/... ./pipeline/... ./cmd/clinkctl/internal/temporal
  gotest -race -short -timeout 1h -tags slim ./cmd/... # each start of the full build would take most of a second
}

long:race-postgres() {
  local status=0 e2e=./cmd/clinkctl/internal/e2e
  log_races
  REPLICA=yes serve_postgres
  serve pgbouncer
  serve mariadb # the second mirror of change capture
  integration -skip '^TestUpgrade|^TestBinlog' -race -timeout 1h -parallel 4 $e2e/changes || status=1
  serve versitygw
  integration -race -run '^TestPostgres' $e2e/databases || status=1
  serve postgres-sink
  serve pgbouncer
  integration -skip '^TestUpgrade' -race $e2e/pgsink || status=1
  if cat "$work"/race.* 2>/dev/null; then status=1; fi
  return $status
}

long:race-mysql() {
  local status=0 e2e=./cmd/clinkctl/internal/e2e
  log_races
  serve_postgres
  REPLICA=yes MYSQL_BINLOG=full MYSQL_VERSION=8.4 serve mysql
  integration -race -timeout 1h -parallel 4 -run '^TestBinlog' $e2e/changes || status=1
  integration -race -timeout 1h -parallel 4 -run '^Test(MySQL|Postgres)' $e2e/upserts || status=1
  if cat "$work"/race.* 2>/dev/null; then status=1; fi
  return $status
}

long:sweep() { integration_long ./pipeline -long; }

long:model() { go test -C model -json -tags long -run "Long/${sizes:-}" -timeout 2h ./... | go run ./scripts/gotest -v; }
