// Package sqlite reads SQLite tables, views and queries in one read transaction.
//
// Start reading at Connector. A database (sqlite.go) reads one table, view or query, and a catalog
// (catalog.go) lets many tables share one connection and transaction.
//
// SQLite does not enforce column types: each value has its own storage class, which is INTEGER,
// REAL, TEXT or BLOB. Unless the job declares its columns, types.go infers their types from the
// table's declarations and a sample of the rows.
package sqlite
