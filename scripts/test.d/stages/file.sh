# shellcheck shell=bash

# kill_loop ARG... runs the independent kill loop for $rounds rounds, or at its full size.
kill_loop() {
  local size=(--long)
  [ -z "${rounds:-}" ] || size=(--rounds "$rounds")
  with_binary scripts/kill-loop "$@" "${size[@]}"
}

default:file() {
  gotest -short ./stage/file ./runstate/vfs
  use_python scripts/judges/requirements.txt
  python scripts/oracle selftest
  with_binary scripts/kill-loop --rounds 8 --term 2
}

long:kill() { kill_loop --term "${terms:-20}"; }

long:two() { with_binary scripts/kill-loop --two --times "${times:-500}"; }
