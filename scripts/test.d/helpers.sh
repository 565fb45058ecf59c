# shellcheck shell=bash
# Helpers for stages. Each stage runs in a subshell, with an empty directory in $work.

# gotest ARG... is go test, except that it fails on a skip and if no test ran. The stage lint runs vet.
gotest() { GOGC=400 go test -json -vet=off -timeout 20m "$@" | go run ./scripts/gotest "$@"; }

# The slim build starts several times faster, and tests start it thousands of times.
build_tag=slim

# full_build makes the rest of a stage test the build with every connector, as it is released.
full_build() { build_tag=disable_grpc_modules; }

# integration ARG... runs tests that use a server or tool, which the test cache cannot track.
integration() { gotest -count=1 -tags "integration,$build_tag" "$@"; }

# integration_long ARG... adds the tests tagged long, and prints the results that they log.
integration_long() { gotest -count=1 -tags "integration,long,$build_tag" -timeout 3h -v "$@"; }

# start_server NAME DIR starts scripts/services/NAME in DIR, unless it has been started there, and
# exports its variables.
start_server() {
  local variables
  if [ ! -e "$2.env" ]; then
    mkdir -p "$2"
    echo "$1" >"$2.name"
    need curl
    need python3
    variables=$("scripts/services/$1" start "$2")
    echo "$variables" >"$2.env"
  fi
  # shellcheck source=/dev/null
  . "$2.env"
}

# stop_servers DIR stops the servers that were started directly below DIR.
stop_servers() {
  local file
  for file in "$1"/server-*.name; do
    [ ! -e "$file" ] || "scripts/services/$(cat "$file")" stop "${file%.name}" || true
  done
}

# serve NAME starts a server for this stage alone.
serve() { start_server "$1" "$(mktemp -d "${work:?}/server-XXXXXX")"; }

# share NAME uses the server that all stages of this run have in common, with one for each version.
# A stage that leaves a server stopped or reconfigured, or that reads its files, uses serve instead.
share() {
  POSTGRES_WAL_LEVEL=logical start_server "$1" "${temp:?}/server-$1${POSTGRES_VERSION:-}${KAFKA_TRANSACTION_VERSION:-}"
}

# with_binary SCRIPT ARG... runs a script that checks clinkctl with independent Python readers.
with_binary() {
  use_python scripts/judges/requirements.txt
  go build -o "${work:?}/clinkctl" ./cmd/clinkctl
  "$1" --binary "$work/clinkctl" "${@:2}"
}
