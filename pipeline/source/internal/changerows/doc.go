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
//   - sweep.go deletes stale keys before the slices of a repeated copy, with a features.KeyScanner.
//   - cascade_copies.go and cascade_sweep.go handle the cascades that the log omits.
//   - [Progress] is stored in the source's position. capture/steps.go keeps a summary of it in
//     plan.History.Unfinished, and capture/report.go reports it.
//
// Several connections can share a slice. sqldb.ReadMerged joins their rows, and upsert/mirror_parallel.go
// distributes those among the destination's transactions. upsert/mirror_early.go begins that while the
// slice is still being read.
package changerows
