# shellcheck shell=bash

iceberg_e2e=./cmd/clinkctl/internal/e2e/iceberg

serve_iceberg() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  serve iceberg
  serve versitygw
}

default:iceberg() {
  files_in_memory
  serve_iceberg
  integration -skip '^Test(KilledMaintenance|Bucket)$' ./stage/iceberg $iceberg_e2e
  serve_postgres
  integration -run '^TestIcebergKeyRanges$' ./cmd/clinkctl/internal/e2e/databases
  integration -parallel 4 -run '^TestIceberg(ApplicationInSteps|Mirror|MirrorUpgrade|MirrorStaysSmall|MirrorPrunes|Migrations|Keys|Postpones.*|LostTable|ChangedMirror|Restored.*|Damaged.*)$|^TestMirror(Flag|Owner.*)$/iceberg' ./cmd/clinkctl/internal/e2e/changes
}

serve_table_bucket() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  serve seaweedfs
}

conda:table-bucket() {
  serve_table_bucket
  integration -run '^Test(Bucket|UpsertKills)$' $iceberg_e2e -table-bucket -kills 1
  serve_postgres
  integration -run '^TestMirrorInTableBucket$' ./cmd/clinkctl/internal/e2e/changes
}

long:kill-table-bucket() {
  serve_table_bucket
  integration_long -run '^TestKills$' $iceberg_e2e -table-bucket -kills "${kills:-50}"
  integration_long -run '^TestUpsertKills$' $iceberg_e2e -table-bucket -kills $((6 * ${kills:-50})) # its share is a sixth
}

long:growth-iceberg() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  serve_postgres
  integration_long -run '^TestIcebergGrowth$' ./cmd/clinkctl/internal/e2e/changes -growth-runs "${runs:-2000}"
}

long:kill-iceberg() {
  serve_iceberg
  integration_long -run '^TestKills$' $iceberg_e2e -kills "${kills:-50}"
  integration_long -run '^TestKills$' $iceberg_e2e -kills "${kills:-50}" -scoped
  integration_long -run '^TestKilledMaintenance$' $iceberg_e2e -kills "${kills:-50}"
}

long:kill-iceberg-upserts() {
  serve_iceberg
  integration_long -run '^TestUpsertKills$' $iceberg_e2e -kills "${kills:-50}"
}

long:garage-iceberg() {
  full_build
  use_python scripts/judges/iceberg-requirements.txt
  serve garage
  integration -run '^TestMetadataToOnOtherStorage$' $iceberg_e2e -unconditional
}

# SPARK_CHECKS selects checks by name, such as "filters repair".
long:spark-iceberg() {
  local runtime=iceberg-spark-runtime-4.1_2.13 version=1.12.0 jar release
  jar=${cache:?}/$runtime-$version.jar
  serve iceberg
  serve trino
  if [ ! -e "$jar" ]; then
    need mvn maven
    mvn -B -q dependency:copy -Dartifact=org.apache.iceberg:$runtime:$version -DoutputDirectory="${work:?}"
    mkdir -p "$cache"
    mv "$work/${jar##*/}" "$jar"
  fi
  use_java_17
  use_python scripts/judges/spark-iceberg-requirements.txt
  release=$(scripts/compat-binary 641c604)
  go build -o "$work/clinkctl" ./cmd/clinkctl
  env -u SPARK_HOME -u SPARK_CONF_DIR SPARK_LOCAL_IP=127.0.0.1 TZ=UTC PYTHONPATH=scripts/judges python scripts/judges/spark-iceberg.d \
    --binary "$work/clinkctl" --release "$release" --jar "$jar" --work "$work" --checks "${SPARK_CHECKS:-}"
}
