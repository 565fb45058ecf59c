# shellcheck shell=bash
# Shared by the database servers. A script defines start, then calls main "$@".
services=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=scripts/test.d/tools.sh
. "$services/../test.d/tools.sh"
PATH=$PATH:/usr/sbin

# The servers refuse to run as root, and other users cannot enter root's home directory.
unprivileged=(env)
if [ "$(id -u)" = 0 ]; then
  unprivileged=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
  cache=/var/cache/clinkctl-test
fi

run() { (cd "$data" && "${unprivileged[@]}" "$@") >>"$dir/log" 2>&1; }

spawn() {
  (cd "$data" && exec setsid "${unprivileged[@]}" "$@") >>"$dir/log" 2>&1 </dev/null &
  echo $! >>"$dir/pids"
}

# await COMMAND... retries a command while the latest server is running.
await() {
  for _ in $(seq 1500); do
    if "$@" >/dev/null 2>&1; then return; fi
    kill -0 "$(tail -n 1 "$dir/pids")" || break
    sleep 0.2
  done
  return 1
}

# certificates creates a private CA (ca.pem), a certificate for 127.0.0.1 and an unrelated CA.
certificates() {
  need openssl >&2
  local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30)
  run "${new[@]}" -subj /CN=ca -keyout ca.key -out ca.pem
  run "${new[@]}" -subj /CN=other -keyout other.key -out other.pem
  run "${new[@]}" -subj /CN=server -keyout server.key -out server.pem -CA ca.pem -CAkey ca.key \
    -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
}

# spawn_postgres PROGRAM ARG... is spawn with huge pages for the heap. PostgreSQL forks for each
# connection, and spends much of a short one on page faults.
spawn_postgres() { spawn env GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=0x400000 "$@"; }

# has_replica reports whether a server gets a replica, which repeats all of its work.
has_replica() { [ "${REPLICA:-yes}" = yes ]; }

# write_password FILE stores the password test-secret as a SCRAM verifier with one iteration, instead
# of the 4,096 that each of the tests' logins would otherwise compute.
write_password() {
  # shellcheck disable=SC2016 # the dollar signs are separators
  run tee "$1" <<<'SCRAM-SHA-256$1:Y2xpbmtjdGwtdGVzdGluZw==$J9Z2CuW3umKSWRZr4RBgr0xabjC1y5M3+6l4Cuv3LJE=:CwywxRA7Cc3f7F8kP7NAOC1U9EdHZGkRo/X3LUbmTC8='
}

# start_mysql SERVER CLIENT REPLICATE OPTION... starts a primary from $data/primary and a replica
# from a copy of it. REPLICATE is the statement that connects them, up to the port number.
# With MYSQL_BINLOG=full, the log has all that change capture needs.
start_mysql() {
  local ports names=(primary replica) client=("$2" --no-defaults -u root) i
  local log_options=(--binlog-do-db=replicated)
  if [ "${MYSQL_BINLOG:-}" = full ]; then log_options=(--binlog-row-metadata=FULL --replicate-do-db=replicated); fi
  read -ra ports < <("$services/ports" 2)
  certificates
  rm -f "$data/primary/auto.cnf"
  if has_replica; then run cp -a primary replica; else names=(primary); fi
  for i in "${!names[@]}"; do
    spawn "$1" --no-defaults --datadir="$data/${names[i]}" --socket="$data/${names[i]}.sock" \
      --tmpdir="$data" --bind-address=127.0.0.1 --port="${ports[i]}" --server-id=$((i + 1)) --read-only="$i" \
      --log-bin=binlog --binlog-format=ROW --sync-binlog=0 "${log_options[@]}" \
      --innodb-flush-log-at-trx-commit=0 --performance-schema=OFF --default-time-zone=+02:00 \
      --ssl-ca="$data/ca.pem" --ssl-cert="$data/server.pem" --ssl-key="$data/server.key" "${@:4}"
    await "${client[@]}" -S "$data/${names[i]}.sock" -e 'SELECT 1'
    "${client[@]}" -S "$data/${names[i]}.sock" -e "SET sql_log_bin = 0; CREATE DATABASE replicated;
      CREATE USER clink IDENTIFIED BY 'test-secret'; GRANT ALL ON *.* TO clink WITH GRANT OPTION"
  done
  if has_replica; then
    "${client[@]}" -S "$data/replica.sock" -e "$3${ports[0]}; START REPLICA"
    echo "export CLINKCTL_TEST_MYSQL_REPLICA=127.0.0.1:${ports[1]}"
  fi
  echo "export CLINKCTL_TEST_MYSQL=127.0.0.1:${ports[0]}"
  printf 'export CLINKCTL_TEST_MYSQL_DIR=%q CLINKCTL_TEST_MYSQL_CLIENT=%q\n' "$data" "$(command -v "$2")"
}

stop() {
  [ ! -e "$dir/pids" ] || xargs kill "-${stop_signal:-KILL}" <"$dir/pids" 2>/dev/null || true
  [ ! -L "$dir/data" ] || rm -rf "$(readlink "$dir/data")"
  rm -f "$dir/pids" "$dir/data"
}

main() {
  dir=${2:-}
  case $#:${1:-} in
  2:start)
    mkdir -p "$dir"
    # DIR may be private to root, or too long for a socket path. CLINKCTL_TEST_DATA must be neither.
    data=$("${unprivileged[@]}" mktemp -d "${CLINKCTL_TEST_DATA:-/tmp}/clinkctl-db-XXXXXX")
    ln -sn "$data" "$dir/data"
    trap 'stop; echo "The server did not start:" >&2; tail -n 50 "$dir/log" >&2' EXIT
    start
    trap - EXIT
    ;;
  2:stop) stop ;;
  *)
    sed -n '2,/^set /s/^# \{0,1\}//p' "$0" >&2
    exit 64
    ;;
  esac
}
