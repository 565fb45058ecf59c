name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # from release.yml

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.group }}
    strategy:
      fail-fast: false
      matrix:
        # Together, these are the stages of `scripts/test all conda`. A test checks that.
        include:
          - group: lint
            stages: lint lint-scripts lint-workflows licenses
          - group: core
            stages: build quick unit race model file chains cli compat formats pgp xlsx sqlite
          - group: postgres
            stages: changes postgres postgres-sink upsert-postgres bookmarks recipes sql verdicts
          - group: mysql
            stages: binlog-mysql binlog-mariadb mariadb upsert-mysql upsert-mariadb upsert-sqlite bastion
          - group: storage
            stages: s3 cloud sftp hdfs webhdfs
          - group: iceberg
            stages: iceberg table-bucket
          - group: kafka-and-key-value
            stages: kafka redis cassandra
          - group: temporal
            stages: temporal
    runs-on: ubuntu-24.04
    # The stages install their servers from Debian 12's packages. The init process reaps the servers
    # that tests kill.
    container:
      image: python:3.14-bookworm # as in .python-version
      options: --init --shm-size 1g
      volumes:
        - /tmp:/tmp # atomic directories need the host's file system, not the container's overlay
    timeout-minutes: 90 # scripts/test stops itself after 87, and names the slow stage
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the compatibility tests build released commits
          persist-credentials: false
      - name: Let the container's user read the checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod # its toolchain line is the version that builds releases
      - uses: actions/setup-node@v5 # for the Azure emulator
        with:
          node-version: 26
      - uses: actions/setup-java@v5 # for Hadoop, Kafka and the Iceberg catalog
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/clinkctl-test
            ~/.cache/staticcheck
            /var/cache/clinkctl-test
          key: tools-${{ matrix.group }}-${{ hashFiles('go.mod', 'scripts/services/**', 'scripts/**/*requirements.txt', '**/releases.txt') }}
      - run: scripts/test ${{ matrix.stages }}

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # this job ends first, and would save a cache without the compiled tests
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
