// Package verify compares destinations with what was committed to them. It has two entry points:
//
//   - [Verify] checks each export against its manifests and commit records and, on request, against
//     its source. It works through one site at a time, which is a directory, table or topic. Start
//     with verifySite.
//   - [CompareTables] compares the tables that a mirror or a cursor job upserts with the current
//     rows of the source database. Start with upserted.go.
//
// # Exports
//
// Files and Kafka records are compared with the source by sums of 64-bit hashes, so neither their
// order nor their number affects the memory use. The source is read with the run's own columns,
// filter and rules for rejecting rows.
//
// An export is skipped if a later replace has removed all of its rows. If a later replace_where may
// have removed some, only its commit is checked, unless an Iceberg table still has all its files. A
// lost export becomes a note once it was exported again, its position was moved, or a later run has
// reloaded the table: one that deletes missing rows, replaces all rows, or upserts the same source
// table without a filter or cursor. An Iceberg table's current snapshot is checked once, and its
// damage is reported under the latest export, whichever run wrote the file.
//
// An unlisted file is not reported if it is empty, has a name that starts with "." or "_", is in a
// subdirectory with its own manifests, or is beside a single-file destination. With --since, unlisted
// files are not searched for. Deleted rejects and success markers are not reported either.
//
// Two false alarms are known. If a changelog upserts the key "a" and deletes it as "A" under a
// case-insensitive collation, "a" is reported as missing. If a mirror of one table has lost both its
// table and its state during a run, that run stays listed as unfinished after --resync has repaired it.
//
// # Tables
//
// CompareTables reads one snapshot of the source, and compares values in the destination's types.
// For a mirror, it sets aside the keys that the log has changed since the position, including both
// sides of a changed key. For a cursor job, it compares the rows between start_from and the
// position, and sets aside those with a higher version at the destination.
//
// It leaves out the columns that the source has dropped, and a new partition until a run has copied
// it. It skips a MySQL table without a key while that is being written to. An Iceberg table is read
// whole and compared by a hash for each row, and a key that it has twice counts as altered. Numbers
// inside MySQL's JSON type are compared as doubles.
//
// Package rowsums saves reading the equal rows of a mirror. It is not used if the job filters,
// renames, computes or retypes anything, if a column has another type or character set at the
// mirror or is a domain or composite, if the table has several mirrors, or if a server refuses the
// query or ends it at a time limit.
package verify
