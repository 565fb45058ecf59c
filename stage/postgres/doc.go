// Package postgres writes a run's rows to PostgreSQL tables, and commits them exactly once.
//
// A run first stages its rows where readers cannot see them, then decides to commit, and then
// publishes them. Start reading at backend.open in sink.go, which chooses the kind of sink, and
// follow a single table through writer.go, load.go and commit.go.
//
// # Terms
//
//   - An artifact is the unit that is staged and published. For an append or replace, it is one
//     transaction's rows for a table. Its handle is its record in the run's journal (handle.go).
//   - A receipt is a row of clinkctl_commits that is committed together with an artifact's rows.
//     It proves the commit, and keeps the artifact from being loaded twice.
//   - A note is a small named record in clinkctl_metadata, such as the table's ID, a manifest or
//     a run's commit record, which is called a mark. bookkeeping.go creates both tables.
//   - A spool file is a copy of an artifact's rows, in a local directory or in shared staging. If a
//     transaction is lost after the decision, a replay loads the spool file again. Without an
//     intact spool file, a rebuild has to read the source again.
//   - A table set is the destination of a job of many tables. Its root holds the commit records,
//     and each table is a member (table_set.go).
//   - A scope is the condition replace_where, which limits a replace to some rows.
//
// # The five ways to load a table
//
//  1. A prepared transaction appends to or replaces a single table. The rows are sent with COPY,
//     and PREPARE TRANSACTION makes them durable before the decision. See writer.go, load.go and
//     commit.go. reconcile.go finds and rolls back abandoned transactions.
//  2. An open transaction with a spool file takes its place if prepared transactions are disabled,
//     or a trigger rules them out (traits.go). It stays open until the decision, and is replayed
//     if it is lost. It uses the same files; look for payload.Spooled.
//  3. A joint transaction loads all appended and replaced members of a table set. The members only
//     write spool files (member.go). sqlsink.Joint drives the root (root.go, joint*.go), which loads
//     them with the steps of the first way. graph.go reads the foreign keys.
//  4. Batched upserts are spooled, and applied after the decision with a transaction per batch.
//     Package upsert drives them, and upsert*.go supplies the statements.
//  5. A mirror's transaction applies captured changes to all of a run's tables, and stays open
//     until the decision. upsert.Mirror drives it, and mirror*.go adds to the upserts' statements.
//     search.go finds a mirror's rows for change capture.
//
// # Transactions and receipts
//
// An append or replace inserts a receipt, copies the rows and checks deferred constraints in one
// transaction. The receipt proves the commit even if the reply is lost, and its primary key keeps a
// replay from making a second copy.
//
// The spool file and the digest have the rows as binary COPY tuples, whose types are in the handle,
// or as lines of text if a column has no binary form. A replay converts tuples to text if the
// table's types have changed.
//
// The receipt of a scoped replace has the mode "replace where SCOPE". Its handle holds a hash of
// the transaction IDs of the rows that it has deleted, and a replay fails if it would delete
// others. The count of removed rows is the note removed/RUN.
//
// A prepared transaction holds locks, so a run does not end while it has one. Before staging, a run
// records its slot and a heartbeat on the server. Another run on that table that finds its
// transaction, and no heartbeat for 8 seconds, tries to fence that slot. It then finishes the run
// if the slot holds its mark, and otherwise rolls the transaction back. The heartbeat only selects
// candidates; the slot decides. Transactions of live runs, other tables and other software are left
// alone.
//
// # Replaying a replace
//
// A replay must never delete rows that are newer than its own. What has been committed since the
// transaction was lost decides (replace.go):
//
//   - After only rows outside its scope, the replay proceeds.
//   - After a newer replace that covers all its rows, it succeeds without changing the table.
//   - After a newer replace that may overlap it in part, it fails, and the run must be resolved as lost.
//     So does the replay of a whole table after any append or upsert.
//   - After any writer's changes within its scope, or a rewrite of the table, it fails until the
//     matching rows are deleted or the run is resolved.
//
// A joint transaction is replayed only if every member can be. A replace that was still loading is not
// replayed: it is aborted if a run that began later, by the clients' clocks, has committed. If a column
// was narrowed meanwhile, the server rounds the replayed values, as it has rounded the table's rows.
//
// # Shared code
//
//   - Options and connections: backend.go, client.go, pool.go and turns.go.
//   - Small requests, which the tables of a set send together: lookup.go, script.go and notes.go.
//   - Replacing rows, in the first three ways: replace.go, scope.go and lock.go.
//   - Encoding rows: part.go, field.go, tuple.go, binary*.go and text.go. exact.go prevents rounding.
//   - Rows that the server rejects: errors.go, sift.go and find.go.
//   - Reading and changing a table's definition: table.go, types.go, alter.go, fit.go and redefine.go.
//   - Checks and sequences: doctor.go, diagnose.go, audit.go, review.go and sequence*.go.
package postgres
