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
//     write spool files (member.go). The root (root.go, joint*.go) loads these before the decision,
//     in the order of the foreign keys (graph.go, order.go), and keeps the transaction open.
//  4. Batched upserts are spooled, and applied after the decision with a transaction per batch.
//     Package upsert drives them, and upsert*.go supplies the statements.
//  5. A mirror's transaction applies captured changes to all of a run's tables, and stays open
//     until the decision. upsert.Mirror drives it, and mirror*.go adds to the upserts' statements.
//     search.go finds a mirror's rows for change capture.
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
