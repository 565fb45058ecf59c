# shellcheck shell=bash

default:lint() {
  local staticcheck=honnef.co/go/tools/cmd/staticcheck@v0.8.2 tags=integration,long,corpus,generate_fixtures,disable_grpc_modules module os
  export GOGC=300 GOMEMLIMIT=4GiB # the analyzers otherwise spend much of their time collecting garbage
  for module in . model; do
    go vet -C $module -tags $tags ./...
    (cd $module && go_tool $staticcheck -tags $tags ./...)
  done
  # Files that the build above excludes.
  go vet -tags slim ./cmd/...
  go vet -tags purego ./format/bytemask
  go_tool $staticcheck -tags purego ./format/bytemask
  for os in darwin windows; do GOOS=$os go vet -gcflags='all=-N -l -dwarf=false' ./runstate/vfs; done
}

# Scripts that release a6e695e already had are exempt.
default:lint-scripts() {
  local added file shell=(scripts/test .ci/run) python=(scripts/bench) typed=(scripts/bench)
  added=$(git diff --name-only --find-renames --diff-filter=A a6e695e && git ls-files --others --exclude-standard)
  while read -r file; do
    case $file:$(head -c 40 "$file" | LC_ALL=C tr -cd '[:print:]') in
    *.sh:* | *:'#!'*bash* | *:'#!/bin/sh'*) shell+=("$file") ;;
    scripts/bench/*.py:*) ;; # one package
    */test_*.py:* | *_test.py:*) python+=("$file") ;;
    *.py:* | *:'#!'*python*) python+=("$file") typed+=("$file") ;;
    esac
  done <<<"$added"
  need shellcheck
  shellcheck --external-sources "${shell[@]}"
  use_python scripts/test.d/lint-requirements.txt
  ruff check --no-cache "${python[@]}"
  for file in "${typed[@]}"; do # separately, because scripts may share a module name
    mypy --disallow-untyped-defs --ignore-missing-imports --follow-imports silent --cache-dir "${cache:?}/mypy" "$file"
  done
}

conda:lint-workflows() {
  need shellcheck # for their scripts
  use_conda actionlint-1.7.12 actionlint=1.7.12
  actionlint .github/workflows/*.yml configs/github/*.yml
}

default:licenses() { scripts/release licenses >/dev/null; }

# TestReleasedPlatforms keeps this list equal to that of .goreleaser.yaml.
platforms=(linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64)

# long:cross [PLATFORM...]
long:cross() {
  local platform
  [ $# != 0 ] || set -- "${platforms[@]}"
  for platform in "$@"; do
    GOOS=${platform%/*} GOARCH=${platform#*/} go build -gcflags='all=-N -l' -o /dev/null ./cmd/clinkctl
  done
}
