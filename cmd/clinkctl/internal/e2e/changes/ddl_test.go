//go:build integration

package changes_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

const partitioned = `CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
	CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10); CREATE TABLE p2 (n int, id int NOT NULL); ALTER TABLE p ATTACH PARTITION p2 FOR VALUES FROM (10) TO (20);
	INSERT INTO p VALUES (1, 1), (11, 11);`

// A mirror is copied again by itself. Other sinks wait for an operator. The reason does not depend on the
// sink, so only one case has a mirror. The connector's own tests have the reasons that need no other fact
// from the catalog.
func TestDDLThatChangesRows(t *testing.T) {
	for reason, statements := range map[string]string{
		"column n was altered":             "ALTER TABLE t ALTER n TYPE int USING n * 100",
		"may have values":                  "ALTER TABLE t ADD c int DEFAULT 7",
		"removed from the publication":     "ALTER PUBLICATION shop DROP TABLE t; INSERT INTO t VALUES (9, 9); ALTER PUBLICATION shop ADD TABLE t",
		"its partitions was truncated":     "TRUNCATE p1",
		"partition was dropped or detache": "DROP TABLE p2",
	} {
		t.Run(reason, func(t *testing.T) {
			sink := toFiles
			if strings.Contains(statements, "USING") {
				sink = toMirror
			}
			j := newJob(t, plain+partitioned, sink)
			j.write(`tables: "public.*"`, "slot: "+j.source.name, "on_schema_change: add")
			j.sync()
			j.source.exec("UPDATE t SET n = n + 1; UPDATE u SET n = 2", strings.ReplaceAll(statements, "shop", j.source.name), "UPDATE u SET n = 3")
			if sink == toMirror {
				j.sync().Says("copying a table again", reason)
			} else {
				j.repair(4, reason)
			}
			j.source.exec("UPDATE t SET n = 0; UPDATE p SET n = 0")
			j.sync()
		})
	}
}

func TestHarmlessDDL(t *testing.T) {
	j := newJob(t, plain+partitioned+"ALTER TABLE u ADD old int DEFAULT 3", toMirror, toFiles)
	j.sync()
	j.source.exec("UPDATE t SET n = 0", "CREATE INDEX ON t (n)", "ALTER TABLE t ALTER n SET DEFAULT 1", "UPDATE p SET id = 12 WHERE id = 1")
	j.sync()
	j.source.exec("UPDATE t SET n = 1", "VACUUM FULL t, u, p", "UPDATE u SET n = 1")
	j.sync()
	j.source.exec("CREATE TABLE p3 PARTITION OF p FOR VALUES FROM (20) TO (30); INSERT INTO p VALUES (21, 0); UPDATE p SET id = 22 WHERE id = 11",
		"CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (1)", "UPDATE t SET n = 2")
	j.call("run").Exits(64, "").Says("add --create-slot", "ALTER PUBLICATION")
	j.sync()
	j.source.exec("UPDATE p SET n = 5; INSERT INTO v VALUES (2)", "UPDATE t SET n = 3", "ALTER TABLE t ADD c int", "UPDATE t SET c = 1 WHERE id = 1")
	if r := j.run("--on-schema-change", "fail").Says("to accept the change"); r.Code == 0 {
		t.Error("a new column was accepted")
	}
	j.sync()
}

func TestTableLeavesAndReturns(t *testing.T) {
	j := newJob(t, plain, toMirror, toFiles)
	j.sync()
	j.source.exec("UPDATE t SET n = 0; INSERT INTO u VALUES (2, 2)")
	j.run("--exclude-tables", "u").Exits(0, "")
	j.source.exec("DELETE FROM u WHERE id = 1")
	j.repair(4, "missing or excluded")
	j.source.exec("DROP TABLE u")
	j.run().Exits(4, "").Says("the source no longer has it")
	j.compareSnapshots()
}

func TestTablesThatCannotBeFollowed(t *testing.T) {
	j := newJob(t, plain+`CREATE TABLE skip_keyless (n int); INSERT INTO skip_keyless VALUES (1); CREATE UNLOGGED TABLE skip_unlogged (id int PRIMARY KEY);
		CREATE TABLE skip_deferred (id int PRIMARY KEY DEFERRABLE); ALTER TABLE skip_deferred REPLICA IDENTITY FULL;
		CREATE TABLE skip_index (id int PRIMARY KEY, n int NOT NULL UNIQUE); ALTER TABLE skip_index REPLICA IDENTITY USING INDEX skip_index_n_key;`, toMirror)
	j.run().Exits(64, "").Says("skip_keyless has no primary key", "skip_unlogged, which is unlogged", "skip_deferred is deferrable", "previous value of column id")
	j.Call(production.Wiring(), "run", "--from", "env:SOURCE", "--from-table", "skip_keyless", "--incremental", "changes", "--create-slot", "--to", j.Path("out/")).
		Exits(64, "").Says("would make the application's updates and deletes fail")
	j.source.exec("UPDATE skip_keyless SET n = 2")
	if left := j.slots() + j.source.value("SELECT pubname FROM pg_publication"); left != "" {
		t.Errorf("the source has %s", left)
	}
	j.run("--exclude-tables", "skip_*").Exits(0, "")
	j.assertEqual("--exclude-tables", "skip_*")
}

func TestWidenedColumnNamesItsRemedy(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, code varchar(2)); INSERT INTO t VALUES (1, 'a')", toMirror)
	j.write(allTables, "on_schema_change: fail")
	j.sync()
	j.source.exec("ALTER TABLE t ALTER code TYPE varchar(9)", "INSERT INTO t VALUES (2, 'longer')")
	if r := j.run().Says("add --on-schema-change evolve"); r.Code != 65 {
		t.Errorf("exit %d", r.Code)
	}
	j.sync("--on-schema-change", "evolve")

	j.source.exec("ALTER TABLE t ALTER code TYPE varchar(20)", "INSERT INTO t VALUES (3, 'longer than nine')")
	j.run("--resync", "t").Exits(65, "").Says("add --on-schema-change evolve")
	j.sync("--resync", "t", "--on-schema-change", "evolve")
}

func TestTypeAdviceIsForOneTable(t *testing.T) {
	j := newJob(t, plain+`CREATE TABLE prices (id int PRIMARY KEY, price numeric(8, 2)); ALTER TABLE prices REPLICA IDENTITY FULL;
		INSERT INTO prices VALUES (1, 'NaN')`, toFiles)
	_, advised, _ := strings.Cut(j.run().Says("`types: ").Err, "`types: ")
	types, _, _ := strings.Cut(advised, "`")
	j.write(`tables: "public.*"`, "tables: [{match: public.prices, types: "+types+"}]")
	j.run().Exits(0, "")
	if rows := j.replay("prices"); len(rows) != 1 || rows[0] != `id=1 price="NaN"` {
		t.Errorf("the lake has %q", rows)
	}
}

func TestKeylessTableNamesItsRemedy(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int, n int); INSERT INTO t VALUES (1, 1), (2, 2)", toFiles)
	j.run().Exits(64, "").Says("give it REPLICA IDENTITY FULL")
	j.source.exec("ALTER TABLE t REPLICA IDENTITY FULL")
	j.sync()
	j.source.exec("UPDATE t SET n = 3 WHERE id = 1; DELETE FROM t WHERE id = 2")
	j.sync()
}
