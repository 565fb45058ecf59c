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
// tables ([JointLoader]), or kept up to date from a database's log ([Mirror]).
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
// upsert.go and sql.go have the contracts of a connector, and required.go the features that a SQL
// connector must add. A row passes through write.go and part.go into a spool file, and through
// publish.go and, for SQL, apply.go into the table. receipt.go and claim.go coordinate processes,
// and retract.go handles a row that is rejected after the decision.
// compare.go, comparison.go and scanned.go compare a table with its source. mirror_actions.go checks
// that a mirror's own foreign keys change only rows that the source has changed too.
// mirror_early.go loads a slice of a mirror while it is staged, and mirror_pace.go chooses on how many
// connections.
package upsert
