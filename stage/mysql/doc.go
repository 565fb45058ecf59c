// Package mysql writes to MySQL and MariaDB tables. Package upsert stages the rows and decides what
// to write; this package supplies the SQL, the types and the connections.
//
// Each batch, or a whole replace or exactly-once append, is one InnoDB transaction. It also advances
// the run's receipt, a row in clinkctl_metadata that says how much of the run has been applied.
//
// The main types are:
//
//   - pool: the connections to a server.
//   - store: one destination table and its metadata records.
//   - table: the columns that a run writes, and the statements for them.
//   - transaction: runs those statements.
//   - column: a column's definition, which validates and encodes its values.
//   - tables: reads and changes table definitions.
//
// Package sqlsink has the kinds of sink and the rules of a table set, which is a job with many tables. A
// mirror is a table that receives the changes captured from a source's log.
//
// The tables of a job combine their small requests; see package batch. Metadata records (recordTable)
// and definitions (catalogQuery) take one statement for all tables. Statements that must name their
// table, such as checks of privileges, are the steps of one script. Since every connection accepts
// scripts, a statement with any text but quoted names, hexadecimal literals and the escaped results
// of constant must be prepared, or be run by execSingle.
//
// A replace changes nothing, and fails, if a newer replace of overlapping rows has committed first. So does
// a resumed replace after any newer append or upsert. The replay of a table set skips a member that a newer
// replace has covered. If the process stalls, the server rolls its transaction back after half of
// lock_timeout, or after network_timeout if that is shorter.
//
// The rows of a table that refers to itself are sorted so that parents come first; an upsert sorts only
// within each batch. Two rows that refer to each other cannot be inserted.
//
// Start reading at [Backend] and open, then follow store.Layout and transaction.Upsert.
package mysql
