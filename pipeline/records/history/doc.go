// Package history answers what a job has exported, and what its destinations still have of it. It
// reads the commit records, manifests and notes at the destinations, and the journals in the job's
// state. Any of these may be missing, for example after a restore.
//
// A [Scanner] offers three ways to read them:
//
//   - [Exported] is a lazy sequence of a job's exports, newest first. Start with newest.go.
//   - A [Ledger] answers questions about single commits, as a new run must before it relies on one.
//     It reports a [State] for each destination, and [Decide] turns that into an [Action]. Start
//     with decide.go, ledger.go and presence.go. A job without a position reads its whole [Past].
//   - A [Survey] reads all exports of a job or destination, for commands such as verify, history,
//     forget and gc. It has a [Site] for each directory, table or topic. Start with survey.go and
//     site.go.
//
// The package also reads the [Position] of an incremental job, and maintains the [JobIndex] through
// which a run finds the job's recent exports.
//
// A ledger caches nothing, since another process may commit at any time. For an export that an earlier
// release made without a key, manifests stand in for a commit record. A new key checks the previous one. A mirror is [Altered]
// if it no longer matches the origin.Stamp of its last commit, and [Ledger.CheckRows] finds upserted
// tables that were emptied. output.go checks the destinations of a single run, as when it is resumed.
// The test of Decide generates the table in docs/operations/recovery.md.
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
//
// # Notes that reveal a restore or a loss
//
// Only one sink has a run's commit record, and consumers take files and manifests. Package publish
// therefore writes next and done notes. A next note at another sink shows that the sink with the
// commit records was restored. A done note shows that missing files were consumed, and its absence
// at only some sinks shows their restore. Tables have these notes too, all created with
// put-if-absent:
//
//   - missing-<run> is written when a run finds its table missing. If the table is empty later, it
//     was recreated.
//   - dropped-<run> is written before a missing or recreated table is loaded again. It shows that
//     the table lacks the run's rows.
//   - emptied-<export> is written when a resumed export finds its table empty, and
//     consumed-<export> when an operator lets it continue.
//   - left-empty-<run> precedes the manifest if an incremental run's deletes have left an upserted
//     table without rows. It shows that the empty table is no loss.
//   - found-empty-<run> is written when a later run finds such a table empty without that note,
//     unless it is a mirror. It shows that the table was emptied, even if it has rows again.
//   - takeover-<n> is written before a job changes the mirror of another. Commits store the last
//     number that their job has seen. Without a note, the newest manifest says which job owns the
//     mirror.
//
// # Shortcuts
//
// Neither the job's index nor a position list decides anything.
//
// An index note, index-<job>-<n>, has the job's unfinished keys, its last export and its positions.
// It is written before a run begins, at the first sink's path up to its first {key}, {date} or
// {run}. A run finds the last note by a hint or a doubling search, so it lists a destination only
// if the job has no index or no position. A run that cannot write the note warns and continues.
//
// A position list, files-<run>, merges the records of the preceding 8, 64, 512, 4,096 or 32,768
// commits; file_lists.go has its format. In a directory or bucket, a run that finds the oldest of a
// position's records three days old merges them all.
//
// # Pruning
//
// gc --prune deletes a mirror's oldest slots in ascending order, then their base plans, then the
// tables' receipts and manifests. It deletes the root's manifests last, because an interrupted gc
// finds the rest from them. A run that is resumed or an hour old therefore also looks for later
// slots:
//
//   - If its slot is free and later ones exist, an undecided run has lost its slot, and a decided
//     one ends without publishing.
//   - If it has created its mark, but the previous slot is gone and the next does not follow it, it
//     deletes the mark, and has lost its slot.
//   - If it finds a later commit while its SQL transaction holds the receipts, it rolls back.
package history
