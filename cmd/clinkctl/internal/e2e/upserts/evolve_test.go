//go:build integration

package upserts

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// evolveSuite tests on_schema_change through the command line.
func evolveSuite(t *testing.T, server func(*testing.T) sqlServer) {
	for format, mode := range map[string][]string{"csv": nil, "ndjson": {"--mode=upsert", "--primary-key=id"}} {
		t.Run("Feed/"+format, func(t *testing.T) {
			d := newDatabase(t, server, "SELECT 1")
			nights := harness.Feed(format)
			for _, n := range nights {
				d.WriteFile(n.Name, n.Text)
				d.exits(0, slices.Concat([]string{"run", "--name=feed", "--from", d.Path(n.Name), "--to", d.to, "--key", n.Name[:2], evolve,
					"--on-bad-row=reject", "--rejects-to", d.Path("rejects")}, d.flags, mode)...)
			}
			d.assert("SELECT count(*), cast(sum(kg) AS decimal(20,6)) FROM t", harness.FeedTotals(nights))
			d.assert("SELECT count(fee), count(coupon), count(channel), max(code) FROM t", "239|199|79|540")
			rejects, _ := filepath.Glob(d.Path("rejects/*.ndjson"))
			assertEqual(t, 1, len(rejects))
		})
	}
	t.Run("Plan", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id smallint, s varchar(2))")
		const csv = "id,s,n\n70000,abc,1\n"
		d.exits(64, d.job("t", "", csv, keepTypes)...).Says("--on-schema-change")
		args := d.job("t", "", csv, evolve)
		d.exits(0, append([]string{"plan"}, args[1:]...)...).Prints("ALTER TABLE", "ADD COLUMN")
		d.assertColumns("id int16; s string(2)")
		d.exits(0, args...)
		d.exits(0, d.job("t", "", "id,s\n1,a\n", add)...)
		d.assert("SELECT id, s, coalesce(n, 0) FROM t ORDER BY id", "1|a|0\n70000|abc|1")
	})
	t.Run("AfterSample", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, n smallint, s varchar(2))")
		for i, key := range []string{"", "id"} {
			d.exits(0, d.job("t", key, fmt.Sprintf("id,n,s\n%d1,1,a\n%[1]d2,2,b\n%[1]d3,4000%[1]d.%[1]d5,long%[1]d\n", 1+10*i), evolve, "--sample-rows=2")...)
		}
		d.assert("SELECT cast(n AS decimal(9,3)), s FROM t WHERE n > 2 ORDER BY id", "40001.150|long1\n400011.115|long11")
	})
	t.Run("LongerTextAfterSample", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id varchar(2) PRIMARY KEY, s varchar(2))")
		d.exits(0, d.job("t", "id", "id,s\na,a\nb,b\nc,long\n", evolve, "--sample-rows=2")...)
		d.assert("SELECT count(*), max(s) FROM t", "3|long")
	})
	t.Run("TwoRunsAddOneColumn", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id int)")
		d.exits(0, d.job("t", "", "id\n1\n")...)
		d.WriteFile("first.csv", "id,n\n2,2\n")
		first, action := d.pause(map[string]string{"postgres": "LOCK TABLE", "mysql": "GET_LOCK"}[d.backend],
			"run", "--name=first", "--from", d.Path("first.csv"), "--to", d.url(d.proxy.Addr), "--table", d.names[0], "--key=first", add)
		d.exits(0, d.job("t", "", "id,n\n3,3\n", add)...)
		action <- tcpproxy.Forward
		d.ends(0, first)
		d.assert("SELECT count(*), sum(n) FROM t", "3|5")
	})
	t.Run("KilledAfterAlter", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id int)")
		d.exits(0, d.job("t", "", "id\n1\n")...)
		d.to = d.url(d.proxy.Addr)
		args := d.job("t", "", "id,s\n2.5,new-value\n", evolve)
		d.killAt("new-value", args...)
		d.assert("SELECT count(*), count(s) FROM t", "1|0")
		d.exits(0, args...)
		d.assert("SELECT cast(id AS decimal(2,1)), coalesce(s, '') FROM t ORDER BY id", "1.0|\n2.5|new-value")
	})
	t.Run("MigrationOnBothSides", func(t *testing.T) {
		const columns = " (id int PRIMARY KEY, n int, d decimal(4,1), f float4, old int);"
		d := newDatabase(t, server, "CREATE TABLE src"+columns+"CREATE TABLE t"+columns)
		retype := map[string]string{"postgres": "ALTER %s TYPE %s", "mysql": "MODIFY %s %s"}[d.backend]
		for i, change := range []string{"ADD a int", fmt.Sprintf(retype, "n", "bigint"), fmt.Sprintf(retype, "d", "decimal(9,3)"), fmt.Sprintf(retype, "f", "float8"), "ADD b int", "DROP old"} {
			d.sql(fmt.Sprintf("ALTER TABLE src %s; ALTER TABLE t %[1]s; INSERT INTO src (id, n, d, f) VALUES (%d, 1, 1.5, 0.5)", change, i))
			d.exits(0, "run", "--name=copy", "--from", d.to, "--from-table", d.schema+".src", "--incremental=cursor", "--cursor=id", "--lag=0s",
				"--to", d.to, "--table", d.names[0], "--mode=upsert", "--primary-key=id")
		}
		d.assert("SELECT count(*), sum(d) FROM t", "6|9.000")
		d.assert("SELECT * FROM t ORDER BY id", d.sql("SELECT * FROM src ORDER BY id"))
	})
}

func TestPostgresEvolve(t *testing.T) {
	t.Parallel()
	evolveSuite(t, postgres)
}

func TestMySQLEvolve(t *testing.T) {
	t.Parallel()
	evolveSuite(t, mysql)
}
