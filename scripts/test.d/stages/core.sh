# shellcheck shell=bash

default:quick() {
  if gofmt -l . | grep .; then
    echo "Run gofmt -w on these files." >&2
    return 1
  fi
  # The stages compat, s3 and webhdfs run these slower suites in full.
  local packages others='/(compat|(e2e|stage)/(s3|webhdfs)(/.*)?)$'
  # In a full run, the stage unit runs these without -short.
  [ -z "${background:-}" ] || others+='|/clinkctl/((pipeline|format)(/.*)?|publish|runstate|columnar)$'
  mapfile -t packages < <(go list -e -tags slim ./... | grep -vE "$others")
  gotest -short -tags slim "${packages[@]}"
}

default:race() {
  need gcc build-essential
  export CGO_ENABLED=1
  gotest -race -short -skip 'EveryByte|PlainEncoding' ./publish ./runstate ./runstate/objects
  # The other tests repeat these code paths at each fault point; --long race runs them all.
  gotest -race -short -run 'Workers|EveryFormat|Two|Concurrent|Stalled|TakenOver|Stop|Progress|Wait' ./pipeline
  gotest -race -run InParallel ./format/parquet
}

# The tests on servers kill most of the processes that they start, so an exit code cannot report a race. Files do.
log_races() {
  need gcc build-essential
  export CGO_ENABLED=1 GORACE="log_path=${work:?}/race atexit_sleep_ms=0"
}

# race_postgres PATTERN runs the matching tests of PostgreSQL.
race_postgres() {
  local status=0 e2e=./cmd/clinkctl/internal/e2e
  log_races
  share postgres
  share mariadb # the second mirror of change capture
  integration -race -parallel 4 -run "$1" -skip '^TestUpgrade|^TestBinlog' $e2e/changes || status=1
  serve pgbouncer
  integration -race -run "^TestPostgres.*($1)" $e2e/databases || status=1
  share postgres-sink
  serve pgbouncer
  integration -race -run "$1" -skip '^TestUpgrade' $e2e/pgsink || status=1
  if cat "$work"/race.* 2>/dev/null; then status=1; fi
  return $status
}

# The tests of connection pools, joint loads, parallel reads and the log's reader.
default:race-postgres() {
  race_postgres 'Connections|Ranges|Dump|DoesNotDeadlock|TestSet|TestMirrorByUpserts|TestFromDatabase|EveryKindOfChange|Backlog|OpenTransaction'
}

default:unit() { gotest ./pipeline/... ./publish ./runstate ./format/... ./columnar; }

default:model() { go test -C model -json ./... | go run ./scripts/gotest; }

long:unit() { gotest -tags long -timeout 1h ./...; }

long:race() {
  need gcc build-essential
  export CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 # each process that a test starts would sleep for a second
  gotest -race -short -timeout 1h ./format ./runstate/... ./stage/... ./publish/... ./pipeline/... ./cmd/clinkctl/internal/temporal
  gotest -race -short -timeout 1h -tags slim ./cmd/... # each start of the full build would take most of a second
}

long:race-postgres() { race_postgres '.*'; }

long:race-mysql() {
  local status=0 e2e=./cmd/clinkctl/internal/e2e
  log_races
  share postgres
  MYSQL_BINLOG=full MYSQL_VERSION=8.4 serve mysql
  integration -race -timeout 1h -parallel 4 -run '^TestBinlog' $e2e/changes || status=1
  integration -race -timeout 1h -parallel 4 -run '^Test(MySQL|Postgres)' $e2e/upserts || status=1
  if cat "$work"/race.* 2>/dev/null; then status=1; fi
  return $status
}

long:sweep() { integration_long ./pipeline -long; }

long:model() { go test -C model -json -tags long -run "Long/${sizes:-}" -timeout 2h ./... | go run ./scripts/gotest -v; }
