# shellcheck shell=bash

s3_e2e=./cmd/clinkctl/internal/e2e/s3

default:s3() {
  files_in_memory
  [ -n "${CLINKCTL_TEST_S3:-}" ] || serve versitygw
  integration ./stage/s3/... ./runstate/objects/... $s3_e2e
}

s3_conformance() {
  serve "$1"
  integration -run '^TestServer' "${@:2}" ./stage/s3 $s3_e2e
}

long:minio() { s3_conformance minio; }
long:seaweedfs() { s3_conformance seaweedfs; }

# Ceph ignores If-Match on a completion, so replace: ours is rejected there.
long:radosgw() { s3_conformance radosgw -skip '^TestServerReplace$'; }

# Garage has no conditional writes, so only jobs with metadata_to work there.
long:garage() {
  serve garage
  integration_long -run '^TestServer(MetadataTo|KillDuringCommit)' $s3_e2e -unconditional -kills "${kills:-20}"
}

s3_commit_kills() {
  serve "$1"
  integration_long -run '^TestServerKillDuringCommit$' $s3_e2e -kills "${kills:-${2:-100}}"
}

long:kill-minio() { s3_commit_kills minio; }
long:kill-seaweedfs() { s3_commit_kills seaweedfs; }
long:kill-radosgw() { s3_commit_kills radosgw 50; }
long:kill-s3() { kill_loop --s3; }

long:s3() {
  serve versitygw
  integration_long ./stage/s3/... $s3_e2e
}

# rclone loses an object's metadata when several processes complete one upload at the same moment,
# so the two conformance tests for that are excluded.
long:rclone() {
  serve rclone
  integration -run '^TestServerConformance$' -skip 'TestServerConformance/.*/settlers_(publishing|that)' ./stage/s3
}
