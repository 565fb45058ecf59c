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
