//go:build integration

package sqldb_test

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestMySQLDatabases(t *testing.T) {
	db := newMySQL(t)
	other := db.name + "_2"
	db.exec("CREATE DATABASE " + other)
	db.create("a", other+".a", other+".denied", other+".hidden", other+".partly")
	db.exec("ALTER TABLE "+other+".partly ADD secret text", "GRANT SELECT ON mysql.* TO "+db.name,
		fmt.Sprintf("GRANT SELECT ON %s.a TO %s; GRANT DELETE ON %[1]s.denied TO %[2]s; GRANT SELECT (id) ON %[1]s.partly TO %[2]s", other, db.name),
		"CREATE TABLE old (id bigint) ENGINE = MyISAM; INSERT INTO old VALUES (6); CREATE TABLE merged (id bigint) ENGINE = MERGE UNION = (old)",
		"CREATE TABLE parts (id bigint) PARTITION BY HASH (id) PARTITIONS 2; INSERT INTO parts VALUES (7), (8)")
	db.equal(db.list("*").refs(), "[a old parts]")
	db.equal(db.list("a", "*.user", "mysql.*").Unmatched, "[*.user mysql.*]")
	db.equal(db.list("mysql.db").refs(), "[mysql.db]")
	e := db.list("*.*")
	db.equal(e.refs(), fmt.Sprintf("[a old parts %s.a %[1]s.denied %[1]s.partly]", other))
	db.contains(e.Warnings, "old (MyISAM) may be newer")
	for _, table := range e.Tables {
		db.equal(table.Unreadable != nil, table.Table == "denied")
	}
	db.adjust = func(r *tableset.Request) { r.Plan.Selected = []runstate.Column{{Name: "id"}} }
	db.equal(db.list("*.*", "-denied").finish(), fmt.Sprintf("map[a:[1] old:[6] parts:[7 8] %s.a:[2] %[1]s.partly:[5]]", other))
}

// A view makes the snapshot begin before the tables are locked, so that it has to be taken again.
func TestMySQLTruncatedWhileLocking(t *testing.T) {
	db := newMySQL(t)
	db.create("a", "b")
	db.exec("CREATE VIEW v AS SELECT * FROM a")
	waiting := "SELECT count(*) FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND STATE LIKE 'Waiting for table%'"
	for i, patterns := range [][]string{{"*"}, {"*", "v"}} {
		e, other := db.list(patterns...), db.dial()
		db.run(other, "LOCK TABLES b WRITE")
		var begun, truncated errgroup.Group
		begun.Go(e.tryBegin)
		db.await(waiting)
		db.run(other, "TRUNCATE b", fmt.Sprintf("INSERT INTO b VALUES (%d)", i), "UNLOCK TABLES")
		db.check(begun.Wait())

		truncated.Go(func() error { _, err := other("TRUNCATE b"); return err })
		db.await(waiting)
		db.equal(e.read()["b"], []int{i})
		db.equal(db.number("SELECT count(*) FROM information_schema.PROCESSLIST WHERE USER = DATABASE()"), 1)
		db.check(e.source.Close())
		db.check(truncated.Wait())
	}
}
