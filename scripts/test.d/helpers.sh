# shellcheck shell=bash
# Helpers for stages. Each stage runs in a subshell, with an empty directory in $work.

# gotest ARG... is go test, except that it fails on a skip and if no test ran. The stage lint runs vet.
gotest() { GOGC=400 go test -json -vet=off -timeout 35m "$@" | go run ./scripts/gotest "$@"; }

# The slim build starts several times faster, and tests start it thousands of times.
build_tag=slim

# full_build makes the rest of a stage test the build with every connector, as it is released.
full_build() { build_tag=disable_grpc_modules; }

# release_only prints a -skip pattern for each test that release-only.txt lists for the current stage.
release_only() {
  [[ ${current_stage:?} =~ ^(default|conda): ]] || return 0
  awk -v stage="${current_stage#*:}" '
    /^\[/ { applies = $0 ~ "[[ ]" stage "[] ]" }
    /^Test/ && applies { gsub("/", "$/^", $1); print "^" $1 "$" }
  ' scripts/test.d/release-only.txt
}

# integration [-skip PATTERN] ARG... runs tests that use a server or tool, which the test cache cannot track.
integration() {
  local skip
  skip=$(release_only | paste -sd'|')
  if [ "$1" = -skip ]; then # go test uses only its last -skip
    skip=$2${skip:+|$skip}
    shift 2
  fi
  TMPDIR=${files:-${TMPDIR:-/tmp}} gotest -count=1 -tags "integration,$build_tag" -skip "$skip" "$@"
}

# integration_long ARG... adds the tests tagged long, and prints the results that they log.
integration_long() { gotest -count=1 -tags "integration,long,$build_tag" -timeout 3h -v "$@"; }

# files_in_memory makes the rest of a stage keep its tests' files beside the data of its servers. A stage
# that tests destinations of files must not, because clinkctl treats one in memory differently.
files_in_memory() {
  [ -n "${CLINKCTL_TEST_DATA:-}" ] || return 0
  files=$(mktemp -d "$CLINKCTL_TEST_DATA/clinkctl-files-XXXXXX")
  ln -s "$files" "${work:?}/files"
}

# keep_databases_in_memory moves the data of database servers to /dev/shm, if that has 8 GiB free.
keep_databases_in_memory() {
  local free_kib
  free_kib=$(df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 { print $4 }') || return 0
  if [ "$free_kib" -ge $((8 << 20)) ]; then export CLINKCTL_TEST_DATA=/dev/shm; fi
}

# serve NAME starts scripts/services/NAME and exports its variables. The server stops with the stage.
# A database gets its replica only with REPLICA=yes.
serve() {
  local dir
  local -x REPLICA=${REPLICA:-no}
  dir=$(mktemp -d "${work:?}/server-XXXXXX")
  echo "$1" >"$dir.name"
  need curl
  need python3

  exclusively "scripts/services/$1" start "$dir" >"$dir.env" # its first start installs it
  # shellcheck source=/dev/null
  . "$dir.env"
}

# serve_postgres starts a PostgreSQL server that allows change capture.
serve_postgres() { POSTGRES_WAL_LEVEL=logical serve postgres; }

# stop_servers DIR stops the servers that were started directly below DIR, and frees its files in memory.
stop_servers() {
  local file
  for file in "$1"/server-*.name; do
    [ -e "$file" ] || continue
    "scripts/services/$(cat "$file")" stop "${file%.name}" || true
    rm -f "$file"
  done
  if [ -L "$1/files" ]; then rm -rf "$(readlink "$1/files")" "$1/files"; fi
}

# with_binary SCRIPT ARG... runs a script that checks clinkctl with independent Python readers.
with_binary() {
  use_python scripts/judges/requirements.txt
  go build -tags "$build_tag" -ldflags='-s -w' -o "${work:?}/clinkctl" ./cmd/clinkctl
  "$1" --binary "$work/clinkctl" "${@:2}"
}
