# shellcheck shell=bash

cloud_e2e=./cmd/clinkctl/internal/e2e/cloud

default:cloud() {
  files_in_memory
  full_build
  serve fake-gcs
  serve azurite
  integration ./stage/gcs ./stage/azure $cloud_e2e
}

long:kill-cloud() {
  full_build
  serve fake-gcs
  serve azurite
  integration_long -run '^Test(Kill|MetadataTo)$' $cloud_e2e -kills "${kills:-50}"
}
