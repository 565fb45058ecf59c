# shellcheck shell=bash
# Installs test tools on first use, outside the repository.

cache=${CLINKCTL_TEST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/clinkctl-test}
python_version=$(cat "$(dirname "${BASH_SOURCE[0]}")/../../.python-version")

# exclusively COMMAND... runs a command or function that may install something, while no other stage
# does. The command does not inherit the lock's descriptor, because it may leave a server running.
exclusively() (
  if [ -z "${CLINKCTL_TEST_HAS_LOCK:-}" ]; then
    mkdir -p "$cache"
    exec 9>"$cache/install.lock"
    flock 9
  fi
  (
    exec 9>&-
    CLINKCTL_TEST_HAS_LOCK=1 "$@"
  )
  exit # as the last command, the subshell above could replace the one that holds the lock
)

# go_tool PACKAGE@VERSION ARG... runs a Go program at a pinned version.
go_tool() {
  local name=${1##*/} dir
  dir=$cache/$name-$(go env GOVERSION)
  [ -x "$dir/${name%@*}" ] || GOBIN=$dir go install "$1"
  "$dir/${name%@*}" "${@:2}"
}

apt_install() {
  local sudo=()
  if [ "$(id -u)" != 0 ]; then
    sudo=(sudo --non-interactive) # a stage cannot read from the terminal
    if ! "${sudo[@]}" true; then
      echo "Installing packages needs a password ($*). Run sudo -v, and repeat the command." >&2
      return 1
    fi
  fi

  "${sudo[@]}" apt-get update -qq
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@" >/dev/null
}

# need COMMAND [PACKAGE] installs a Debian package unless the command exists.
need() { command -v "$1" >/dev/null || exclusively apt_install "${2:-$1}"; }

# create_venv DIR REQUIREMENTS...
create_venv() {
  local files=("${@:2}")
  [ ! -e "$1/ready" ] || return 0 # another stage has created it meanwhile
  if ! "python$python_version" -m venv --clear "$1"; then
    echo "The tests need python$python_version, with its venv module, on the PATH." >&2
    return 1
  fi
  "$1/bin/pip" install --quiet --disable-pip-version-check "${files[@]/#/--requirement=}"
  touch "$1/ready"
}

# use_python REQUIREMENTS... puts a virtual environment with these packages first on the PATH.
use_python() {
  local venv
  venv=$cache/venv-$python_version-$(cat "$@" | cksum | cut -d' ' -f1)
  [ -e "$venv/ready" ] || exclusively create_venv "$venv" "$@"
  export PATH=$venv/bin:$PATH CLINKCTL_TEST_PYTHON=$venv/bin/python
}

# use_java_17 selects Debian's Java 17, for programs that do not run on Java 25.
use_java_17() {
  JAVA_HOME=/usr/lib/jvm/java-17-openjdk-$(dpkg --print-architecture)
  [ -x "$JAVA_HOME/bin/java" ] || exclusively apt_install openjdk-17-jre-headless
  export JAVA_HOME PATH=$JAVA_HOME/bin:$PATH
}

# use_conda NAME PACKAGE... installs conda-forge packages and puts them first on the PATH.
use_conda() {
  if [ ! -e "$cache/$1/ready" ]; then
    micromamba create --quiet --yes --prefix "$cache/$1" --override-channels -c conda-forge "${@:2}" >&2
    touch "$cache/$1/ready"
  fi
  PATH=$cache/$1/bin:$PATH
}
