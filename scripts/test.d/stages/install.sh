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
