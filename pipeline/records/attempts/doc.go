// Package attempts records what journals do not tell monitoring: attempts that failed, with or
// without a run, findings (data that is known to be missing or stale), and retries that found their
// key committed from another state. No export depends on these records.
//
// The records are immutable files in <state>/<job>/monitoring/attempts/:
//
//	<time>-<series>-<key>           the last failure of a key, or of the exports without a key
//	<time>-<series>-ok              a success since the failures of other keys
//	committed-<run>                 the newest export that a retry found and the state has no journal of
//	<time>-<series>.stale-<key>     the open findings of a key, or of the job as a whole
//	<time>-<series>.accepted-<key>  the findings that `clinkctl abandon` has accepted
//	keys.<id>.<digest>              the keys that a command with --keys has yet to export
//	alive.<id>.<time>               the heartbeat of that command, in seconds
//	job-...                         copies of failures, successes and findings; see jobPrefix
//
// A series is one set of values of the job's variables. Series and key are digests and the time is
// in nanoseconds, so one listing tells a run what to write and delete. The directory is empty for a
// healthy job.
//
// [Log] gives access to the records, and [Attempt] is the content of one. Start reading at
// [Log.Requested], which writes them, and [Log.Read], which reads them for monitoring.
//
// A record holds no secrets or row values. It has the failure's cause and, unless the exit code was
// 64, its message. Exit code 5 and a lost race are not recorded. The failure of an invalid job is
// recorded only under a name that already has runs in the state.
package attempts
