# shellcheck shell=bash

bookmarks_e2e=./cmd/clinkctl/internal/e2e/bookmarks

default:bookmarks() {
  serve_postgres
  integration $bookmarks_e2e
}

long:kill-bookmarks() {
  serve_postgres
  integration_long -run '^TestKill$' $bookmarks_e2e -kills "${kills:-50}"
}
