# shellcheck shell=bash
# Runs stages, several at a time, and reports their results. A stage is a function named TIER:NAME.
#
# The caller sets these variables:
#   temp       an empty directory
#   lanes      how many stages run at once
#   deadline   seconds since the script's start after which the run fails, or 0 for no limit
#   passed     a file to which the summary line of each successful stage is appended

# The name and start time of each running stage, indexed by the ID of its process group.
running_names=()
running_since=()

# isolated TIER:NAME runs a stage with an empty directory in $work, and stops its servers afterwards.
isolated() (
  set -e
  # shellcheck disable=SC2034 # read by the helpers
  current_stage=$1
  work=$(mktemp -d "${temp:?}/work-XXXXXX")
  trap 'stop_servers "$work"; rm -rf "$work" || true' EXIT
  "$1"
)

# start_stage TIER:NAME starts a stage in a process group of its own, which can be stopped as a whole.
start_stage() {
  local name=${1#*:}

  set -m
  (
    set +em # testing a stage with `if` or `||` would disable errexit inside it
    if [ "${lanes:?}" -gt 1 ]; then exec >"$temp/output-$name" 2>&1; fi
    printf '\n== %s\n' "$name"
    TIMEFORMAT='%0U %0S'
    { time isolated "$1" 2>&3 3>&-; } 3>&2 2>"$temp/cpu-$name"
  ) </dev/null &
  set +m

  running_names[$!]=$name
  running_since[$!]=$SECONDS
}

# report_stage GROUP RESULT prints the output of a stage that has ended, and adds it to the summary.
# Its CPU time excludes servers.
report_stage() {
  local name=${running_names[$1]} line
  line=$(printf '%-4s  %-25s %5d s' "$2" "$name" $((SECONDS - running_since[$1])))
  line+=$(awk '/^[0-9]+ [0-9]+$/ { printf " %5d s of CPU", $1 + $2 }' "$temp/cpu-$name")
  unset "running_names[$1]"

  if [ "$lanes" -gt 1 ]; then cat "$temp/output-$name"; fi
  echo "$line" | tee -a "$temp/summary"
  if [ "$2" = ok ]; then echo "$line" >>"${passed:?}"; fi
}

# stop_stages ends the running stages and their servers.
stop_stages() {
  local group work
  for group in "${!running_names[@]}"; do
    kill -TERM -- "-$group" 2>/dev/null || true
    wait "$group" 2>/dev/null || true
    kill -KILL -- "-$group" 2>/dev/null || true # a worker would first finish its tasks
    report_stage "$group" STOP
  done

  for work in "$temp"/work-*; do stop_servers "$work"; done
}

print_summary() { printf '\n%s\n      %-25s %5d s\n' "$(cat "$temp/summary")" total $SECONDS; }

# stages_with RESULT prints the names of the stages that ended with this result.
stages_with() { awk -v result="$1" '$1 == result { print $2 }' "$temp/summary" | xargs; }

# fail_run ends the run, and names the stages that have failed.
fail_run() {
  stop_stages
  print_summary
  echo "Failed stages: $(stages_with FAIL)" >&2
  exit 1
}

# fail_deadline ends the run. The stages that it stops may only have started late, so it also names
# the slowest one.
fail_deadline() {
  stop_stages
  print_summary
  {
    echo "The run did not finish within $((${deadline:?} / 60)) minutes."
    echo "Still running: $(stages_with STOP)"
    sort -k3,3nr "$temp/summary" | awk 'NR == 1 { print "Slowest stage: " $2 " (" $3 " s)" }'
  } >&2
  exit 1
}

# await_stages COUNT ON_FAILURE waits until at most COUNT stages are running. It runs the command
# ON_FAILURE after each stage that fails.
await_stages() {
  local group
  while [ ${#running_names[@]} -gt "$1" ]; do
    sleep 0.2
    if [ "${deadline:?}" != 0 ] && [ $SECONDS -ge "$deadline" ]; then fail_deadline; fi

    for group in "${!running_names[@]}"; do
      if kill -0 "$group" 2>/dev/null; then
        continue
      elif wait "$group"; then
        report_stage "$group" ok
      else
        report_stage "$group" FAIL
        "$2"
      fi
    done
  done
}

# run_in_lanes ON_FAILURE STAGE... starts each stage when a lane is free, and waits for them all.
run_in_lanes() {
  local stage
  for stage in "${@:2}"; do
    await_stages $((lanes - 1)) "$1"
    start_stage "$stage"
  done
  await_stages 0 "$1"
}

# run_gates STAGE... runs stages whose failure ends the run at once.
run_gates() { run_in_lanes fail_run "$@"; }

# run_tests STAGE... runs all the stages even if some fail, and prints the summary.
run_tests() {
  run_in_lanes true "$@"
  if [ -n "$(stages_with FAIL)" ]; then fail_run; fi
  print_summary
}
