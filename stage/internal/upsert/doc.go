// Package upsert turns a key-value or SQL store into a sink for changelogs. A connector implements
// [Store] and [Table]: it stores small metadata records, encodes values and applies a batch. [Sink]
// does the rest.
//
// Rows are validated and spooled in parallel. After the commit decision, one writer applies them in
// batches, with the result that one statement per row would have. Every batch advances the run's
// receipt by compare-and-swap, which fences any other process that publishes the same run. The
// table's claim keeps other runs out meanwhile. Without a primary key, rows are appended, and there
// is no netting and no claim.
//
// A [SQLTable] can also be replaced in one transaction (replace.go), loaded together with other
// tables ([JointLoad]), or kept up to date from a database's log ([Mirror]).
//
// # Terms
//
//   - A spool file holds the encoded rows of one artifact until they are applied.
//   - A receipt is the metadata record of how far a run has been applied.
//   - The claim is the metadata record that lets one run at a time change the table.
//   - Netting drops the operations that a later operation of the same key overwrites.
//   - A pair is the update_before and update_after rows of one update.
//   - A move is an update that changes a row's primary key.
//   - A missing key is in the table but not in the export. The option delete_missing deletes it.
//   - A fenced file has been declared lost, so no process may apply any more of it.
//
// # Where to start
//
// upsert.go and sql.go have the contracts of a connector.
// A row passes through write.go and part.go into a spool file, and through
// publish.go and, for SQL, apply.go into the table. receipt.go and claim.go coordinate processes,
// and retract.go handles a row that is rejected after the decision.
// cascades.go checks before the decision that no other table would change.
// compare.go, comparison.go and scanned.go compare a table with its source. mirror_actions.go checks
// that a mirror's own foreign keys change only rows that the source has changed too.
// mirror_early.go loads a slice of a mirror while it is staged, and mirror_pace.go chooses on how many
// connections.
//
// # Batches
//
// A batch ends at 4 MiB, or at the option batch_rows. Its size can change which triggers fire and
// which values the server generates, but nothing else in the final table. It can also decide
// whether a changelog loads: a row that violates a CHECK is skipped only if a later row of the same
// batch overwrites it.
//
// A SQL table gets updates for the rows that exist, and inserts for the others. An export that only
// updates may therefore leave out NOT NULL columns, and uses up no sequence values. If a foreign
// key's action leads back to the table, or refers to an exported column outside the primary key,
// nothing is netted, and each unbroken series of upserts or of deletes is one statement.
//
// A delete or update_before needs only its key and its version, so an invalid value in another
// column counts as NULL.
//
// # Parallel slices of a mirror
//
// Only the slices of a copy in steps are loaded on several connections, each with its own
// transaction. Readers may therefore see part of a slice just before its step commits. One
// connection loads the first slice of a table or partition, a mirror with a second unique index, a
// table that MySQL's SET NULL or ON UPDATE CASCADE can reach, and a step that is finished after a
// crash. It also repeats a parallel load that has failed, as when the job's own connections block
// each other.
//
// # Repeating a retracted run
//
// A suspended run's receipt records a digest of the applied rows, for up to 256 blocks. The next
// run of that key skips the leading blocks that match, if an upserted table still has their result,
// or an appended one has not shrunk. It applies the rest again, unless that would repeat an
// appended row or a move.
//
// # Mirrors
//
// A mirror's spool record starts with the log position, the sequence number and the unchanged
// columns. The mirror merges its tables' changes into the source's order, and writes each batch
// table by table, parents first. A change that could set off a foreign key shares its batch only
// with its own table. A batch that the server refuses is halved, down to single changes.
//
// Beside the run's transaction, loaders insert parts of a slice in transactions of their own. All
// stay open until the decision. The loaders commit first, so the run's receipt proves their rows
// too. Two rules cover a crash in between:
//
//   - A loader gets only rows that the run's changes leave alone. They are right at the previous
//     position too, so the run can still be retracted.
//   - No loader commits after a later run. A replay writes the same keys, and so waits for it. A
//     fence increments the table's record upsert/loaders, which each loader's commit compares and
//     swaps.
package upsert
