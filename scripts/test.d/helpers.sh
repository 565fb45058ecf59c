# shellcheck shell=bash
# Helpers for stages. Each stage runs in a subshell, with an empty directory in $work.

# gotest ARG... is go test, except that it fails on a skip and if no test ran.
gotest() { GOGC=400 go test -json -timeout 20m "$@" | go run ./scripts/gotest "$@"; }

# The slim build starts several times faster, and tests start it thousands of times.
slim=,slim

# full_build makes the rest of a stage test the build with every connector.
full_build() { slim=; }

# integration ARG... runs tests that use a server or tool, which the test cache cannot track.
integration() { gotest -count=1 -tags "integration$slim" "$@"; }

# integration_long ARG... adds the tests tagged long, and prints the results that they log.
integration_long() { gotest -count=1 -tags "integration,long$slim" -timeout 3h -v "$@"; }

# serve NAME starts scripts/services/NAME until the stage ends, and exports its variables.
serve() {
  local dir variables
  dir=$(mktemp -d "${work:?}/server-XXXXXX")
  echo "$1" >"$dir.name"
  need curl
  need python3
  variables=$("scripts/services/$1" start "$dir")
  eval "$variables"
}

clean_up() {
  local file
  for file in "${work:?}"/server-*.name; do
    [ ! -e "$file" ] || "scripts/services/$(cat "$file")" stop "${file%.name}" || true
  done
}

# with_binary SCRIPT ARG... runs a script that checks clinkctl with independent Python readers.
with_binary() {
  use_python scripts/judges/requirements.txt
  go build -o "${work:?}/clinkctl" ./cmd/clinkctl
  "$1" --binary "$work/clinkctl" "${@:2}"
}
