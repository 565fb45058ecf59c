# shellcheck shell=bash

sql_e2e=./cmd/clinkctl/internal/e2e/sql

default:sql() {
  use_python scripts/test.d/duckdb-requirements.txt
  serve_postgres
  integration -run '^TestDuckDB' $sql_e2e ./pipeline/expr/transform
}

long:sql() {
  full_build
  use_python scripts/test.d/duckdb-requirements.txt
  integration_long -run 'Kills$|RandomFilters$' $sql_e2e -kills "${kills:-50}" -filters "${cases:-10000}"
  integration_long -run RandomExpressions ./pipeline/expr/transform -expressions "${cases:-10000}"
  go test -run '^$' -fuzz FuzzSQL -fuzztime "${FUZZTIME:-1m}" $sql_e2e
}
