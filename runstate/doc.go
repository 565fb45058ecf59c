// Package runstate holds what survives a crash: the IDs and file names of runs, the handles of what
// they have staged, and the journal. Replaying a run's journal gives its whole state.
//
// # The state directory
//
//	<job>/lock                     held while a run is acquired
//	<job>/<run>/lock               held by the run's owner
//	<job>/<run>/journal            append-only
//	<job>/<run>/journal.torn-<n>   unacknowledged bytes after offset n (.2, .3 if repeated)
//	<job>/<run>/journal.old-<n>    a journal that was older than the run's commit record
//	<job>/<run>/reserve            space for ending the run on a full disk
//	<job>/<run>/progress.json      for status --watch; not synced
//	<job>/<run>/left.json          the settings for which a command has left the run
//	<job>/aside-<run>/             a quarantined run, with the reason in aside.json
//	<job>/bases/<id>               a base plan
//	<job>/cache/records            what forget and gc have read from object stores
//	<job>/index/                   see package runindex
//	<job>/monitoring/              see package attempts
//	.interrupted/runs/<run>.<job>  SIGINT has stopped the run; empty
//	.loaders/<digest>.<loader>...  a loader has run for a job or directory; empty
//
// Locks are flocks, which the kernel releases with the process. Readers take none. A state
// directory that was replaced under a running process is detected before the decision. Between
// separate state directories, the commit record decides. Package objects stores a state in an
// object store.
//
// # The journal
//
// line.go has the format of a line, and [Format] the versions. A journal has these records:
//
//   - begun is first. It has the run, key, slot, plan, splits, source fingerprint, sink IDs and
//     streams.
//   - attempt, at any time before the end, says that a process starts staging. It has the attempt's
//     number, host, subtasks and max_rejects.
//   - prepared, within its attempt and before the decision, is a unit: source ranges with their
//     digests, row counts and handles.
//   - dropped, before the decision, names a unit whose files are gone.
//   - decided, once, is commit or abort.
//   - restaged, after a commit, is the new handle of a rebuilt file.
//   - finished, after the decision, says that a handle was published or aborted.
//   - resolved, after a commit, says that an operator has declared a file published or lost.
//   - manifest, when no handle is pending, is a sink's manifest.
//   - ended follows all manifests, an abort or an overwrite. Its outcome is done, partial or
//     aborted.
//
// One write and one fsync carry all waiting prepared and finished records that do not depend on
// each other. A torn last line is cut off. Any other error is damage, and is reported with its
// offset. After a failed write or fsync, the journal accepts no more records. Opening it copies the
// valid prefix to a new synced file, because a failed fsync may have lost pages silently.
//
// # Base plans
//
// The plan of an incremental job has the definition and position of every table, and each run
// stores it in its journal and its commit record. From 16 tables on, the job stores one complete
// plan, the [Base], and each run stores only its differences from that. An unchanged table then
// adds almost nothing to a run.
//
//	<state>/<job>/bases/<id>
//	<to>/.clinkctl/base-<sequence>-<id>    or a row of clinkctl_metadata in a database
//
// Both hold the plan's JSON, compressed with gzip. The ID is <run>-<slot>-<digest>, where the
// digest is the XXH128 of the stored bytes, which every reader checks.
//
// The first record of such a run is packed. So is, without a base, that of any other run that has 256
// tables. The commit record embeds it as it is. Its object packed has these fields:
//
//   - base is the base's ID. If it is absent, the base is the empty text.
//   - plan is a delta against the base, in gzip and base64; see package delta.
//   - streams has one line of JSON for each table that the run writes, in gzip and base64.
//
// A run uses the base of the commit that it follows, which it reads from the destination. It
// creates a new one in three cases:
//
//   - The position has moved to another sequence.
//   - Half its delta's size, times the slots since the base, has reached the base's size.
//   - The base is 42 hours old, and a destination is not a SQL database. A lifecycle rule therefore
//     deletes no base that is still needed.
//
// A base is durable in the state before the run's reservation and journal, and at the destination
// before its commit record. Adopting a commit record copies its base to the state. gc deletes a
// base after the last journal, or the last pruned commit record, that refers to it.
//
// If the last commit's base is missing at the destination, the next run restores it from the state,
// and warns. A damaged base, or one that is missing in the state, is exit 4. An earlier commit
// record without its base counts as deleted.
package runstate
