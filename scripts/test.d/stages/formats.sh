# shellcheck shell=bash

default:formats() {
  if [ -n "${CLINKCTL_TEST_PARQUET_CORPUS:-}" ]; then
    gotest -count=1 -tags corpus -run Corpus ./format/parquet
  else
    echo "The Parquet corpus is not tested: CLINKCTL_TEST_PARQUET_CORPUS is not set."
  fi
  need zstd
  gotest -count=1 -tags integration -run Libzstd ./format/parquet/...
  with_binary scripts/judges/readers --rows 4000
  with_binary scripts/judges/values
}

long:readers() { with_binary scripts/judges/readers; }

long:values() { with_binary scripts/judges/values --all --table; }

long:spark() {
  use_java_17
  with_binary scripts/judges/spark
}

# Parsers of user data are fuzzed for 5 minutes each and other targets for 30 seconds, on all cores.
# FUZZTIME overrides both. FUZZ selects the "package target" pairs that match a regular expression.
long:fuzz() {
  local targets package target time
  targets=$(git grep -Eo '^func Fuzz[[:alnum:]_]+' '*_test.go' | sed 's|/[^/]*:func||' | grep -E "${FUZZ:-.}")
  while read -r package target; do
    case $package in
    format/csv | format/ndjson | format/parquet*) time=5m ;;
    *) time=30s ;;
    esac
    echo "$package $target"
    go test -run '^$' -fuzz "^$target\$" -fuzztime "${FUZZTIME:-$time}" -fuzzminimizetime 20x "./$package"
  done <<<"$targets"
}
