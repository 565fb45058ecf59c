//go:build integration

package sqldb_test

import (
	"testing"
)

func TestSQLiteSpecialTables(t *testing.T) {
	db := newSQLite(t)
	db.exec(`CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO a VALUES (1); ANALYZE;
		CREATE TABLE search_log (name TEXT PRIMARY KEY); CREATE TABLE gone (id); CREATE VIEW broken AS SELECT * FROM gone; DROP TABLE gone;
		CREATE VIRTUAL TABLE search USING fts5(body); CREATE VIRTUAL TABLE boxes USING rtree(id, low, high); INSERT INTO boxes VALUES (2, 0, 1)`,
		// What a program with FTS4, which this engine lacks, leaves in the file.
		`CREATE TABLE old_content (docid INTEGER PRIMARY KEY, c0body TEXT); PRAGMA writable_schema = ON;
		INSERT INTO sqlite_schema VALUES ('table', 'old', 'old', 0, 'CREATE VIRTUAL TABLE old USING fts4(body)')`)
	e := db.list("main.*", "-boxes")
	db.equal(e.refs(), "[a search_log]")
	db.equal([][]string{e.Tables[0].NotNull, e.Tables[1].NotNull, e.Tables[1].PrimaryKey}, "[[id] [] [name]]")
	db.contains(e.Warnings, "are not exported: old, search;")
	db.equal(db.list("boxes", "old_content").finish(), "map[boxes:[2] old_content:[]]")
	db.equal(db.list("sqlite_sequence", "sqlite_*", "temp.*").Unmatched, "[sqlite_* temp.*]")
	tables := db.list("broken", "old").Tables
	db.contains(tables[0].Unreadable, "no such table")
	db.contains(tables[1].Unreadable, "ends in _content")
}
