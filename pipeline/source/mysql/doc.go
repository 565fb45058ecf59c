// Package mysql is the source connector for MySQL and MariaDB. It reads a table, view or query from
// one snapshot, or captures the changes of tables from the binary log.
//
// # Snapshots
//
// Start at openSource in mysql.go. Package sqldb has the logic that all SQL sources share. This
// package gives it a database, which reads one relation, and a catalog, which lists many tables and
// shares a snapshot among them. locks.go and waiters.go keep a snapshot's metadata locks from
// holding up the application. cursor.go and dirty.go serve jobs that find new rows by a column.
//
// # Change capture
//
// The log*.go files implement changes.Log. Start at batch.read in log_batch.go. A changeLog is the
// job's session with the server, and creates a batch for each run. A stream receives the log's
// events, and a decoding reports their rows to a changerows.Builder. The files use these terms:
//
//   - A place is a file of the binary log and an offset in it.
//   - A position is a place together with all that the job must remember between runs.
//   - A window is the part of the log between two positions, which one run exports.
//   - A table is followed if its changes are read from the log. Otherwise it needs a copy: its rows
//     are read from a snapshot, as they are at the window's end. A large table can be copied in
//     slices, one per window, and is followed from the first of them; see log_copies.go.
//   - A table has diverged, or needs a copy, if the log does not show all that has happened to it.
//   - A mirror is a destination table that the job keeps equal to its source.
//   - A Ref is the name by which the job refers to a table. A folded name is the spelling by which
//     the server compares it.
//
// A position also has the server's GTIDs (log_failover.go), and each table's definition
// (log_definitions.go), against which the next window judges statements.
package mysql
