// Package changerows turns the events of a database's log into the rows of a changes.Batch.
//
// Each run exports a window: the whole transactions between two positions in the log. A connector
// reports those transactions and their changes to a Builder, which numbers the changes and stores
// them in a spool, a temporary file. Builder.Serve then makes each Captured table return its
// changes, followed by its copy if it has one. A copy is the table's rows, read from a snapshot. A
// table needs one when it is new to the job, or when it has diverged, which means that its logged
// changes do not lead to its present rows.
//
// Start with builder.go, table.go and rows.go. A Copier decides which copies a window makes, and
// divides large ones into slices; copy.go explains why that is exact. migration.go spares the
// copy after DDL that mirrors can repeat.
//
// Two further mechanisms serve only some servers:
//
//   - Cascades repeats the actions of foreign keys that the log omits. It finds the affected rows in
//     the table's mirror, which is its replica at the destination.
//   - NewCorrector corrects a copy whose snapshot lacks some of the window's last transactions.
//
// # Copies in steps
//
// Each step of a large copy is an ordinary run. A slice of the table follows the table's changes in the
// same artifact and under the same receipt, so the commit protocol does not know of it.
//
//   - schedule.go chooses the tables that a window copies, and the connector's [Slicer] their next
//     rows: pages in PostgreSQL, and primary keys in MySQL.
//   - reread.go supplies a value that an update omits and the mirror does not have yet.
//   - sweep.go deletes stale keys before the slices of a repeated copy, with a stage.Mirror.
//   - cascade_copies.go and cascade_sweep.go handle the cascades that the log omits.
//   - [Progress] is stored in the source's position. capture/steps.go keeps a summary of it in
//     plan.History.Unfinished, and capture/report.go reports it.
//
// Several connections can share a slice. sqldb.ReadMerged joins their rows, and upsert/mirror_parallel.go
// distributes those among the destination's transactions. upsert/mirror_early.go begins that while the
// slice is still being read.
//
// # Scheduling
//
// Tables that fit in a step come first, the smallest first, and several can share a step. Larger
// tables follow one at a time, with one slice in each step. Tables that the command has copied
// whole and that need another copy, as one without a key does after any update, get up to half of
// each step, so that a large copy still advances. If the log's changes alone fill a step, it has no
// slice. One command begins a table's copy at most maxBeginnings times.
//
// A slice's size is an estimate. A PostgreSQL table whose stored size is below the step is read at
// once, however well it is compressed. The percentage that a copy reports is also of the stored
// size.
//
// Without copies in steps, all copies commit together. A backlog of changes that exceeds a step is
// then committed first, in steps, unless a foreign key involves the mirror of a table to be copied.
//
// # Cascades that need a copy
//
// Besides the foreign keys whose actions can never be repeated (ForeignKey.Doubt), the child table
// diverges in these cases:
//
//   - The foreign key was added, or any constraint of the child was dropped, since the last run.
//   - The mirror's column has another kind of type or another collation, or stores strings with
//     nul: replace.
//   - The foreign key is a string, and a value has a trailing space or a character outside
//     printable ASCII. Only the source knows which of those its collation takes for equal.
//   - Children are updated or set to NULL, and the job needs more than their keys, as for a
//     computed column or an Iceberg mirror.
//   - Children are updated or set to NULL, and another foreign key shares the column. The result
//     depends on the order in which the server applies its keys.
//   - A parent's key is updated, and a foreign key at the destination would reject or repeat that.
//   - The parent is system-versioned, so that the log shows a delete as an update.
//   - MySQL may have skipped the action, between a restart and the job's next run.
//   - The mirror has no index for the search, and has been scanned 20 times for one foreign key.
//   - The keys of the window's changed rows, which are kept in memory, exceed 256 MiB.
//
// The search trusts the mirror, so it can miss the children of rows that someone has edited there.
package changerows
