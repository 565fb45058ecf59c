// Package postgres reads PostgreSQL tables, views and queries from one snapshot, and captures the
// changes of tables from the server's log. Start reading at Connector.
//
// # Snapshots
//
// A database (postgres.go) reads one table, view or query. Its first connection, the leader, takes
// the snapshot and holds the locks. Other connections join the snapshot to read ranges of pages in
// parallel. For a job of many tables, a catalog (catalog.go) takes one snapshot for all of them, and
// gives each a table (table.go) to read from. types.go maps the server's types to columns.
//
// Snapshots use only unnamed statements and transaction-scoped settings, so they work through a
// transaction pooler.
//
// # Change capture
//
// The files log*.go read a logical replication slot. A changeLog (log.go) manages the job's slot and
// publication, and batch.Share (log_batch.go) has the steps of one run. They use these terms:
//
//   - A position says how far the job has exported the log, and what its tables were like then.
//   - A window is the part of the log between two positions. Each run exports one window.
//   - A marker is a message that a run writes to the log, to know where to stop reading.
//   - A witness is the last commit that a run has seen. The next run must receive it again, which
//     proves that the server was not restored to an earlier time.
//   - A leaf stores rows of a table: it is the table itself, a partition, or a table that inherits
//     from it. A run follows its changes in the log, or copies its rows from a snapshot. A large
//     table can be copied in slices, one per window, and is followed from the first of them; see
//     log_copies.go.
//   - A table has diverged if it has changed in a way that the log does not show. It then needs a
//     new copy. log_tables.go finds that by comparing two catalogs. log_columns.go and log_labels.go
//     check each logged row against the present catalog, which finds what was changed and changed back.
//
// With an administrator's publication, log_external.go proves that a table has stayed in it.
package postgres
