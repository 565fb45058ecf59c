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
package changerows
