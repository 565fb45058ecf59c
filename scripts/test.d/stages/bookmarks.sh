# shellcheck shell=bash

bookmarks_e2e=./cmd/clinkctl/internal/e2e/bookmarks

default:bookmarks() {
  share postgres
  integration $bookmarks_e2e
}

long:kill-bookmarks() {
  share postgres
  integration_long -run '^TestKill$' $bookmarks_e2e -kills "${kills:-50}"
}
