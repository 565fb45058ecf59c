# shellcheck shell=bash

hdfs_e2e=./cmd/clinkctl/internal/e2e/hdfs
webhdfs_e2e=./cmd/clinkctl/internal/e2e/webhdfs

default:hdfs() {
  files_in_memory
  [ -n "${CLINKCTL_TEST_HDFS:-}" ] || serve hdfs
  integration -parallel 8 ./stage/hdfs $hdfs_e2e
}

default:webhdfs() {
  files_in_memory
  [ -n "${CLINKCTL_TEST_WEBHDFS:-}" ] || serve hdfs
  integration -parallel 8 ./stage/webhdfs/... $webhdfs_e2e
}

long:hdfs() {
  serve hdfs
  integration -timeout 90m $hdfs_e2e -long -step "${step:-1}"
  integration $webhdfs_e2e -long
}

long:kerberos() {
  serve hdfs
  CLINKCTL_TEST_KERBEROS=1 serve hdfs
  integration_long -parallel 8 -run Kerberos ./stage/hdfs ./stage/webhdfs $hdfs_e2e
}

long:ha() {
  CLINKCTL_TEST_HA=1 serve hdfs
  integration_long -p 1 -run '^TestFailover' ./stage/hdfs ./stage/webhdfs
}

long:router() {
  export HADOOP_VERSION=3.4.2 # the latest with all of the Router's jars in the Maven repository
  use_java_17
  local variables
  serve hdfs
  variables=$(scripts/services/hdfs router "$CLINKCTL_TEST_HDFS_DIR")
  eval "$variables"
  integration_long -run Router $hdfs_e2e
}

long:kill-hdfs() { kill_loop --hdfs hdfs; }
long:kill-webhdfs() { kill_loop --hdfs webhdfs; }
