// Package history answers what a job has exported, and what its destinations still have of it. It
// reads the commit records, manifests and notes at the destinations, and the journals in the job's
// state. Any of these may be missing, for example after a restore.
//
// A [Scanner] offers two ways to read them:
//
//   - A [Ledger] answers questions about single commits, as a new run must before it relies on one.
//     It reports a [State] for each destination, and [Decide] turns that into an [Action]. Start
//     with decide.go, ledger.go and presence.go.
//   - A [Survey] reads all exports of a job or destination, for commands such as verify, history,
//     forget and gc. It has a [Site] for each directory, table or topic. Start with survey.go and
//     site.go.
//
// The package also reads the [Position] of an incremental job, and maintains the [JobIndex] through
// which a run finds the job's recent exports.
//
// A ledger caches nothing, since another process may commit at any time. For a job without a key,
// manifests stand in for a commit record, and a new key checks the previous one. A mirror is [Altered]
// if it no longer matches the origin.Stamp of its last commit, and [Ledger.CheckRows] finds upserted
// tables that were emptied. output.go checks the destinations of a single run, as when it is resumed.
// The test of Decide generates the table in docs/reference/errors.md.
//
// In a survey, file_lists.go merges a position's file records, recent.go selects recent runs, and
// intact.go skips the tables that show no loss. preload.go saves the requests for each directory of a
// template. The files prune*.go select a mirror's old records, and publish/pruned.go keeps a pruned
// run from being applied again.
//
// # Terms
//
//   - A note is a small named record at a destination, beside the data.
//   - A commit record, or mark, is the note whose creation commits a run. It occupies a numbered
//     slot in the sequence of a key or of an incremental job. Only one of the run's sinks stores it.
//   - A manifest lists what a run has published at one destination.
//   - An export is one run or, if it commits at every checkpoint, a chain of runs called links.
//   - In a job of many tables, each destination is a root, and the destinations of the tables
//     below it are its members.
//   - A mirror is a table to which a job applies captured changes.
//
// A plan.Sink whose Records field is set is a table or topic. Any other sink receives files.
package history
