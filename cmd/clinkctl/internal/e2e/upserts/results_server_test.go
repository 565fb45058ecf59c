//go:build integration

package upserts

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestPostgresResults(t *testing.T) { serverResultSuite(t, postgres, "smallserial") }
func TestMySQLResults(t *testing.T)    { serverResultSuite(t, mysql, "smallint AUTO_INCREMENT UNIQUE") }

func serverResultSuite(t *testing.T, server func(*testing.T) sqlServer, serial string) {
	resultSuite(t, server)
	resultCases{
		"UpdatesUseNoNumbers": {"CREATE TABLE t (id int PRIMARY KEY, v int, n " + serial + "); INSERT INTO t (id) VALUES (1); INSERT INTO t (id) VALUES (2)",
			"id,v\n1,1\n2,2\n3,3\n", "INSERT INTO t (id) VALUES (4); SELECT n FROM t ORDER BY id", "1\n2\n3\n4"},
	}.run(t, server)

	t.Run("DeleteMissingThroughAnotherTable", func(t *testing.T) {
		d := newDatabase(t, server, `CREATE TABLE t (id int PRIMARY KEY, team int, kept int);
			CREATE TABLE teams (id int PRIMARY KEY, boss int, FOREIGN KEY (boss) REFERENCES t (id) ON DELETE CASCADE);
			INSERT INTO t VALUES (1, NULL, 1), (2, 10, 2); INSERT INTO teams VALUES (10, 1); ALTER TABLE t ADD FOREIGN KEY (team) REFERENCES teams (id) ON DELETE CASCADE`)
		d.exits(0, d.job("t", "id", "id,team\n2,\n", "--delete-missing", allowCascades)...)
		d.assert("SELECT id, kept FROM t", "2|2")
	})
	t.Run("Sink", func(t *testing.T) { sinkSuite(t, server) })
	harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) { finishChangelog(t, server, release) })
}

// finishChangelog finishes a changelog that a release has spooled.
func finishChangelog(t *testing.T, server func(*testing.T) sqlServer, release harness.Release) {
	d := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, v text, kept int); INSERT INTO t VALUES (1, '', 1), (2, '', 2)")
	d.to = d.url(d.proxy.Addr)
	args := d.job("t", "id", "id,v,__row_kind\n1,,update_before\n2,,update_before\n1,second-value,update_after\n2,b,update_after\n")
	d.Using(release, func() { d.killAt("second-value", args...) })
	d.loseState() // with the spool, which must get the same digest again
	d.exits(0, append(args, "--wait=1m")...)
	d.assert("SELECT v, kept FROM t ORDER BY id", "second-value|1\nb|2")
}

// Another writer adds the key between the UPDATE that missed it and the INSERT.
func TestPostgresConcurrentInsert(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, v text, n serial)")
	d.to = d.url(d.proxy.Addr)
	p, action := d.pauseAfter("RETURNING b.n", "OVERRIDING SYSTEM", d.job("t", "id", "id,v\n1,ours\n")...)
	d.sql("INSERT INTO t (id, v) VALUES (1, 'theirs')")
	action <- tcpproxy.Forward
	d.ends(0, p)
	d.assert("SELECT v FROM t", "ours")
}

func TestMySQLPairChangesSpelling(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE t (id varchar(9) PRIMARY KEY, v int); INSERT INTO t VALUES ('bob', 1), ('eve', 1);
		CREATE TABLE orders (c varchar(9), FOREIGN KEY (c) REFERENCES t (id) ON DELETE CASCADE); INSERT INTO orders VALUES ('bob')`)
	d.exits(0, d.job("t", "id", "id,v,__row_kind\nbob,1,update_before\nBob,2,update_after\n\"eve \",1,update_before\nEve,2,update_after\n")...)
	d.assert("SELECT id, v, (SELECT count(*) FROM orders) FROM t ORDER BY id", "bob|2|1\nEve|2|1")
}

// The statement that updates several rows must store every type as an INSERT does.
func TestMySQLUpdatesAllTypes(t *testing.T) {
	d := newDatabase(t, mysql, "SELECT 1")
	d.exits(0, d.job("t", "id", allTypes, "--columns", allColumns, "--create-table")...)
	const query = "SELECT id, b, f, g, n, d, t, ts, tz, u, j, l, s, hex(bin) FROM t ORDER BY id"
	inserted := d.sql(query)
	d.sql("DELETE FROM t; INSERT INTO t (id, s) VALUES (1, 'x'), (18446744073709551615, 'y'); ALTER TABLE t ADD other int UNIQUE, ADD UNIQUE (d)")
	d.exits(0, d.job("t", "id", allTypes, "--columns", allColumns)...)
	d.assert(query, inserted)
	d.sql(`CREATE TABLE own (a binary(2), k decimal(4,1), e enum('2','1'), s set('a','b'), b bit(3), y year, l varchar(5) CHARACTER SET latin1, required int NOT NULL, PRIMARY KEY (a, k));
		INSERT INTO own (a, k, required) VALUES ('x', 1.5, 1), ('x', 2, 2), ('y', 2, 3)`)
	d.exits(0, d.job("own", "a,k", "a,k,e,s,b,y,l,__row_kind\nx,1.5,1,\"b,a\",5,2026,é,\nx,2,2,,0,,,\ny,2,,,,,,update_before\nz,3,1,a,1,2000,a,update_after\n")...)
	d.assert("SELECT hex(a), k, e, s, b + 0, y, l FROM own ORDER BY required", "7800|1.5|1|a,b|5|2026|é\n7800|2.0|2|NULL|0|NULL|NULL\n7A00|3.0|1|a|1|2000|a")
}

func TestPostgresPairsKeysOfAnySpelling(t *testing.T) {
	const id = "00000000-0000-0000-0000-00000000000a"
	d := newDatabase(t, postgres, "CREATE TABLE t (n numeric, u uuid, kept int, PRIMARY KEY (n, u)); INSERT INTO t VALUES (10, '"+id+"', 1), (-10, '"+id+"', 2), (1.5, '"+id+"', 3)")
	csv := strings.NewReplacer("a-id", id, "b-id", "{"+id+"}").Replace("n,u,__row_kind\n10.0,a-id,update_before\n-10,a-id,update_before\n1.50,a-id,update_before\n10,b-id,update_after\n1.5,a-id,update_after\n")
	d.exits(0, d.job("t", "n,u", csv, "--columns=n:string,u:string,__row_kind:string", d.batchRows(1))...)
	d.assert("SELECT kept FROM t ORDER BY 1", "1\n3")
}
