// Package position decides what the next run of an incremental job exports.
//
// Such a job is an endless sequence of runs. Each commit record holds the position that its run
// reached, so the position advances atomically with the commit and survives the loss of the job's
// state, where the journals are. A position is a list of exported files, a cursor value for each
// table, a command's bookmark, or a place in a log of changes.
//
// Start reading at Job.Next. It finds the job's Start (search.go, and first_run.go for a job without
// a position), has a Tracker take a Step from there, and returns the new run's Placement (step.go).
// The trackers are in files.go, downloads.go, cursors.go, ranges.go and bookmarks.go, and the tracker
// of a log is in package capture. Job.Amend changes a position for an operator, Job.Overwrite starts
// again in place of the earlier output, and Job.Describe reports a position.
//
// The package uses these terms:
//
//   - A mark is a commit record. It occupies a numbered slot, which only one run can take.
//   - A sequence is the slots of one job, in commit order. It is closed when its position moves to
//     another sequence, as after a change of the source's path.
//   - A chain is an export that consists of several commits, its links.
//   - A member is one table of a job of many tables. A job's only table has the name "".
//   - A position has passed the rows and files that the job will not read again.
//   - A loss records that a destination lacks rows which the position has passed.
//   - A remainder is the rest of a file that an abandoned export has published in part.
//
// # Sequences
//
// A job's sequence is named after its source. If a job with another filter has that one, the name
// also includes the job's name, variables and sinks. A mark holds the cursor's window or the files
// that were consumed, and its plan lists the published ranges of partly read files. In a job of
// many tables, the plan records every table that the job has had, with its position and the
// identities of its sinks. A command that finds no new data takes no slot.
//
// position --move-to and --skip-file commit an empty run that holds the new position, so they
// compete for a slot like any run. publish/move.go moves a position to another sequence.
//
// # Evidence of losses
//
// A cursor that is behind its position has lost nothing unless its values are used again. There are
// three signs of that (missed_rows.go): a row appears between the highest remaining value and the
// position, the column's counter is below the position, or the lowest value has dropped. Late rows
// are found by counting the last commit's range again, so those in older ranges go unnoticed.
//
// An integer cursor on a table, but not on a query, also stores the table's ID and a sample of the
// last exported row (replaced_source.go). DELETE leaves the ID as it is. TRUNCATE changes it, and
// so do PostgreSQL's VACUUM FULL and MySQL's ALTER TABLE. Those two therefore cause a false alarm if
// the sampled row was updated.
//
// Maintenance can likewise resemble a migration, and make an upsert read its table again (copies.go).
// Examples are the first VACUUM FULL after a column with a default was added, and, with
// on_schema_change: follow, sometimes VACUUM in SQLite.
package position
