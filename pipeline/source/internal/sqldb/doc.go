// Package sqldb implements source.Snapshot and source.Windowed for SQL databases. A connector
// supplies a Database, which runs statements and knows the server's types. Optional interfaces,
// such as Sampler and Portable, add what only some servers can do.
//
// # Reading rows
//
// Start with database.go and snapshot.go. Open returns a snapshot, which is one consistent read of
// a Relation: a table or a query. The snapshot is divided into parts that can be read in parallel.
// A reader collects a part's rows into blocks of cells, which are length-prefixed values in the
// connector's own encoding, and a decoder turns each block into typed columns.
//
// # Cursors
//
// An incremental job finds new rows by a cursor, a column whose values increase. Each run reads a
// window, the rows with low < cursor <= high, and high becomes the job's position. A row that
// commits behind the position would be missed, so three things limit high:
//
//   - The lag is the time that the job allows between assigning a value and committing its row.
//   - The horizon is the time up to which the server has all commits. On a replica, it is behind
//     the clock.
//   - A guard keeps the bound below the rows of the open transactions that the server shows.
//
// With lag: auto, an integer cursor has no lag and relies on its guard alone (auto_lag.go).
//
// Choosing the bound is called settling. See window.go, and then settle.go.
//
// # Many tables
//
// OpenTables, in tables.go, reads many tables in one snapshot through a connector's Catalog. A
// Selector applies the job's patterns, and each selected table is a Member of the snapshot. The
// tables take turns with one connection, and a connector combines their small requests with Together.
//
// # Key ranges
//
// With source.consistency: range, the snapshot only describes each table (key_layout.go). A keyReader
// then reads it in many short snapshots. Package keyranges has the contract.
package sqldb
