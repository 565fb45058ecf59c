# What a release consists of. scripts/release builds it, with the versions of goreleaser and cyclonedx-gomod named there.
# The version, commit and date that `clinkctl version` tells are what Go itself writes into a binary from git.
version: 2
project_name: clinkctl

before:
  hooks:
    - scripts/release files # makes .cache/release

builds:
  - &build
    id: full
    main: ./cmd/clinkctl
    binary: clinkctl
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=true]
    ldflags: [-s -w]
    tags: [disable_grpc_modules] # drops xDS from the GCS client, which clinkctl uses only over HTTP
    # scripts/test compiles the same platforms. `scripts/release host` replaces these two lines.
    goos: [linux, darwin, windows]
    goarch: [amd64, arm64]
    mod_timestamp: "{{ .CommitTimestamp }}"
    hooks:
      post: go run ./scripts/wheel clinkctl {{ .Version }} {{ .Os }}_{{ .Arch }} {{ .CommitTimestamp }} {{ .Path }} dist LICENSE .cache/release/LICENSES.modules
  - <<: *build
    id: slim
    tags: [slim]
    hooks:
      post: go run ./scripts/wheel clinkctl-slim {{ .Version }} {{ .Os }}_{{ .Arch }} {{ .CommitTimestamp }} {{ .Path }} dist LICENSE .cache/release/LICENSES.modules

archives:
  - &archive
    id: full
    ids: [full]
    formats: [tar.gz]
    format_overrides:
      - goos: windows
        formats: [zip]
    wrap_in_directory: true
    builds_info: &file
      owner: root
      group: root
      mtime: "{{ .CommitDate }}"
    files:
      - {src: LICENSE, info: *file}
      - {src: README.md, info: *file}
      - {src: CHANGELOG.md, info: *file}
      - {src: CONTRIBUTING.md, info: *file}
      - {src: SECURITY.md, info: *file}
      - {src: ARCHITECTURE.md, info: *file}
      - {src: docs, info: *file}
      - {src: model/README.md, info: *file}
      - {src: configs, info: *file}
      - {src: ".cache/release/LICENSES.modules", dst: LICENSES.modules, info: *file}
      - {src: ".cache/release/man/*", dst: man, info: *file}
      - {src: ".cache/release/completions/*", dst: completions, info: *file}
  - <<: *archive
    id: slim
    ids: [slim]
    name_template: "{{ .ProjectName }}-slim_{{ .Version }}_{{ .Os }}_{{ .Arch }}"

# Both packages install the same paths, so that commands and units work with either.
nfpms:
  - &package
    id: full
    ids: [full]
    conflicts: [clinkctl-slim]
    recommends: [ca-certificates]
    formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    description: |-
      Batch exactly-once export
      Exports rows from databases, files and pipes to file systems, object stores, tables and Kafka.
      A two-phase commit lets an interrupted export finish without losing or duplicating rows.
    license: Apache-2.0
    maintainer: The clinkctl maintainers
    section: utils
    priority: optional
    mtime: "{{ .CommitDate }}"
    rpm:
      buildhost: localhost # not the name of the machine, so that another one builds the same file
    contents:
      - {src: ".cache/release/man/*", dst: /usr/share/man/man1/}
      - {src: .cache/release/completions/clinkctl.bash, dst: /usr/share/bash-completion/completions/clinkctl}
      - {src: .cache/release/completions/clinkctl.fish, dst: /usr/share/fish/vendor_completions.d/clinkctl.fish}
      - {src: .cache/release/completions/_clinkctl, dst: /usr/share/zsh/vendor-completions/_clinkctl, packager: deb}
      - {src: .cache/release/completions/_clinkctl, dst: /usr/share/zsh/site-functions/_clinkctl, packager: rpm}
      - {src: LICENSE, dst: /usr/share/doc/clinkctl/copyright, packager: deb}
      - {src: LICENSE, dst: /usr/share/licenses/clinkctl/LICENSE, packager: rpm}
      - {src: .cache/release/LICENSES.modules, dst: /usr/share/doc/clinkctl/LICENSES.modules}
      - {src: README.md, dst: /usr/share/doc/clinkctl/README.md}
      - {src: CHANGELOG.md, dst: /usr/share/doc/clinkctl/CHANGELOG.md}
      - {src: CONTRIBUTING.md, dst: /usr/share/doc/clinkctl/CONTRIBUTING.md}
      - {src: SECURITY.md, dst: /usr/share/doc/clinkctl/SECURITY.md}
      - {src: ARCHITECTURE.md, dst: /usr/share/doc/clinkctl/ARCHITECTURE.md}
      - {src: LICENSE, dst: /usr/share/doc/clinkctl/LICENSE} # the README links to it
      - {src: .cache/release/docs, dst: /usr/share/doc/clinkctl/docs, type: tree}
      - {src: model/README.md, dst: /usr/share/doc/clinkctl/model/README.md}
      # The jobs of the README, with a crontab and a systemd timer for them. Nothing is enabled: what to export is the user's.
      - {src: .cache/release/configs, dst: /usr/share/doc/clinkctl/configs, type: tree}
  - <<: *package
    id: slim
    ids: [slim]
    package_name: clinkctl-slim
    conflicts: [clinkctl]
    description: |-
      Batch exactly-once export (slim build)
      A smaller clinkctl without Iceberg, Google Cloud Storage, Azure and Temporal.

sboms:
  - &sbom
    id: full
    ids: [full]
    artifacts: binary
    documents: ["{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    cmd: cyclonedx-gomod
    args: [bin, -json, -std, -noserial, -notimestamp, -output, $document, $artifact]
  - <<: *sbom
    id: slim
    ids: [slim]
    documents: ["{{ .ProjectName }}-slim_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]

checksum:
  name_template: SHA256SUMS
  algorithm: sha256
  extra_files:
    - glob: dist/*.whl

changelog:
  disable: true # CHANGELOG.md is written by hand

snapshot:
  version_template: "{{ .Env.RELEASE }}-SNAPSHOT-{{ .ShortCommit }}"
