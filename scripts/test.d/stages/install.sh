# shellcheck shell=bash

# Installs HEAD as a user without a clone does, and exports outside the checkout. Git fetches this
# module from a local repository and may use no other protocol. Dependencies come from the proxy.
long:install() {
  local module commit proxy suggested
  module=$(go list -m) commit=$(git rev-parse HEAD) proxy=$(go env GOPROXY)
  git init --quiet --bare --initial-branch main "${work:?}/origin"
  git push --quiet "$work/origin" HEAD:refs/heads/main
  export GIT_CONFIG_GLOBAL=$work/gitconfig GIT_CONFIG_NOSYSTEM=1 GIT_ALLOW_PROTOCOL=file
  git config --global "url.file://$work/origin.insteadOf" "https://$module"
  export GOFLAGS=-trimpath # a user passes no build tag
  export GOPRIVATE=$module GOPROXY=${proxy%,direct} GOBIN=$work/bin CLINKCTL_STATE=$work/state
  cd "$work" || return
  printf 'id,name\n1,a\n2,b\n' >in.csv
  local to_iceberg=(run --from in.csv --to iceberg+sqlite://catalog.db --table a.b --create-table --key k)

  go install -tags slim "$module/cmd/clinkctl@$commit"
  bin/clinkctl version | grep "^clinkctl v.*-${commit:0:12} "
  bin/clinkctl run --from in.csv --to out/ --format parquet --key k | grep '2 rows'
  bin/clinkctl verify out/ --key k --deep

  # The slim build suggests the command that installs the full one.
  if bin/clinkctl "${to_iceberg[@]}" 2>rejected; then return 1; fi
  suggested=$(grep -o -m1 'go install [^ ]*' rejected)
  $suggested
  bin/clinkctl version | grep "^clinkctl v.*-${commit:0:12} "
  bin/clinkctl "${to_iceberg[@]}" | grep '2 rows'
}

# Builds HEAD's packages for this machine, installs each deb and wheel, and uses it.
long:package() {
  need man man-db
  git clone --quiet . "${work:?}/clone"
  "$work/clone/scripts/release" host
  (cd "$work/clone/dist" && sha256sum --check SHA256SUMS)
  check_package clinkctl clinkctl-slim
  check_package clinkctl-slim clinkctl
  check_wheel clinkctl
  check_wheel clinkctl-slim
  "$work/clinkctl/usr/bin/clinkctl" backends | grep '^iceberg'
  if "$work/clinkctl-slim/usr/bin/clinkctl" backends | grep '^iceberg'; then return 1; fi
}

# install_deb ROOT PACKAGE installs a package that long:package has built.
install_deb() {
  mkdir -p "$1/var/lib/dpkg"
  # dpkg wants the sbin directories, and the machine's settings may exclude documentation.
  PATH=$PATH:/usr/sbin:/sbin dpkg --root "$1" --log "$1/dpkg.log" --force-not-root --path-include '*' \
    --install "$work/clone/dist/$2"_*.deb
}

# check_package PACKAGE OTHER installs a package into $work/PACKAGE and runs its nightly example.
check_package() (
  local root=$work/$1 commit nightly=(run configs/nightly.yaml --key 2026-11-30)
  commit=$(git rev-parse HEAD)
  install_deb "$root" "$1"
  if install_deb "$root" "$2" 2>"$root/rejected"; then return 1; fi
  grep 'conflicting packages' "$root/rejected"
  tar -xzOf "$work/clone/dist/$1"_*.tar.gz --wildcards '*/clinkctl' | cmp - "$root/usr/bin/clinkctl"
  MANPATH=$root/usr/share/man man clinkctl-run | grep -e --key

  export PATH=$root/usr/bin:$PATH CLINKCTL_STATE=$root/state
  mkdir "$root/srv"
  cd "$root/srv" || return
  cp -r "$root/usr/share/doc/clinkctl/configs" .
  clinkctl version | grep "${commit:0:12}"
  clinkctl "${nightly[@]}" | grep ': exported 20 rows'
  clinkctl "${nightly[@]}" | grep 'nothing to do'
  clinkctl verify lake/orders/dt=2026-11-30 --key 2026-11-30 --deep
  clinkctl run --from 'lake/orders/dt=2026-11-30/*.parquet' --to back/ --format csv --key k
  # Timestamps are written in another style, so compare the ID, customer and zip code.
  diff <(cut -d, -f1,3,4 configs/data/daily/2026-11-30.csv) <(cut -d, -f1,3,4 back/*.csv)
)

# check_wheel PACKAGE installs a wheel offline, with pip and with uv, and exports outside the checkout.
check_wheel() (
  local dist=$work/clone/dist venv=$work/venv-$1 status=0 pid
  use_python scripts/test.d/uv-requirements.txt
  export XDG_STATE_HOME=$venv/state UV_CACHE_DIR=$venv/uv UV_OFFLINE=1 UV_NO_CONFIG=1
  python3 -m venv "$venv"
  cd "$venv" || return
  bin/pip install --quiet --disable-pip-version-check --no-index --find-links "$dist" "$1"
  cmp bin/clinkctl "$work/$1/usr/bin/clinkctl"
  if python3 -m zipfile --list "$dist/${1/-/_}"-*.whl | grep '\.py '; then return 1; fi
  printf 'id\n1\n2\n' >in.csv
  bin/clinkctl run --from in.csv --to out/ --format parquet --key k | grep '2 rows'
  uvx --no-index --find-links "$dist" --from "$1" clinkctl verify out/ --key k --deep
  uvx --no-index --find-links "$dist" --from "$1" clinkctl run --from in.csv 2>/dev/null || status=$?
  [ $status = 64 ]

  bin/clinkctl run --from-command 'touch started; sleep 600' --from-format csv --to stopped/ --grace 1s &
  pid=$!
  until [ -e started ]; do sleep 0.1; done
  kill -TERM $pid
  if wait $pid; then return 1; fi
)
