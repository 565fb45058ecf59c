# shellcheck shell=bash
# The long stages that no qualification stage calls, at their smallest useful size. A new long stage
# joins them by itself, with ten kills if it reads $kills.

release:application() { rounds=36 long:application; }
release:application-steps() { copies=6 long:application-steps; }
release:bench() { scale=0.02 long:bench; }
release:cross() { long:cross darwin/arm64 windows/amd64; } # every system and architecture once
release:fuzz() { FUZZTIME=5s long:fuzz; }
release:growth-iceberg() { runs=200 long:growth-iceberg; }
release:hdfs() { step=11 long:hdfs; }
release:kill-retraction() { RETRACTION_STEP=17 long:kill-retraction; }
release:memory() { scale=0.25 repetitions=1 long:memory; }
release:growth() { runs=300 long:growth; }
release:migrations() { nights=60 long:migrations; }
release:model() { sizes=run_alone long:model; }
release:run-cost() { runs=250 keys=250 long:run-cost; }
release:sql() { kills=10 cases=2000 FUZZTIME=10s long:sql; }
release:sweep() { # every single fault, but only a second sample of the pairs of crashes
  integration_long ./pipeline -skip '^TestCrashAtEveryOperation$' -long
  integration_long ./pipeline -run '^TestCrashAtEveryOperation$' -seed 2
}
release:twins() { schemas=40 long:twins; }
release:two() { times=30 long:two; }

# Each stage of CI that uses a server is also a long stage, complete-NAME. In that tier, it includes the
# tests of release-only.txt and upgrades from every release.
define_complete_stages() {
  local stage serverless=':(build|cli|compat|file|formats|licenses|lint.*|model|pgp|quick|race|recipes|unit|xlsx)$'
  for stage in $(compgen -A function | grep -E '^(default|conda):' | grep -vE "$serverless"); do
    eval "long:complete-${stage#*:}() { $stage; }"
  done
}

define_release_stages() {
  local qualifying stage
  qualifying=$(for stage in $(compgen -A function qualify:); do declare -f "$stage"; done | grep -o 'long:[a-z0-9-]*')
  for stage in $(compgen -A function long: | grep -vxF "$qualifying"); do
    declare -F "release:${stage#long:}" >/dev/null || eval "release:${stage#long:}() { kills=10 $stage; }"
  done
}
