//go:build integration

package pgsink

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// follow runs the command that a failure suggests.
func (d *database) follow(failure harness.Result) {
	d.T.Helper()
	const prefix = "next: clinkctl "
	command := failure.Err[strings.LastIndex(failure.Err, prefix)+len(prefix):]
	d.exits(0, strings.Fields(strings.ReplaceAll(command, "'", ""))...)
}

// jobFile writes a job that creates the table orders.
func (d *database) jobFile(settings string) string {
	d.WriteFile("job.yaml", settings+"\nsinks: [{to: '"+d.url()+"', table: "+d.schema+".orders, create_table: true}]\n")
	return d.Path("job.yaml")
}

func TestDroppedTable(t *testing.T) {
	bothServers(t, "", func(_ *testing.T, d *database, _ bool) {
		job := d.jobFile("source: {path: " + d.Path("orders.csv") + "}")
		d.exits(0, "run", job, "--key", "a")
		d.sql("DROP TABLE orders")
		d.follow(d.exits(4, "run", job, "--key", "a").Says("was dropped"))
		d.exits(0, "run", job, "--key", "a")
		d.exits(64, "run", job, "--key", "a", "--overwrite")
		d.assertRows(6)

		d.sql("TRUNCATE orders")
		d.exits(4, "run", job, "--key", "a").Says("was emptied", "mode: append")
		d.assertRows(0)
	})
}

func TestRestoredDump(t *testing.T) {
	bothServers(t, "", func(_ *testing.T, d *database, _ bool) {
		job := d.jobFile("source: {path: '" + d.Path("{key}.csv") + "'}")
		d.WriteFile("later.csv", harness.Header+"6,x\n")
		d.exits(0, "run", job, "--key", "orders")
		var backUp, restore string
		for _, table := range []string{"orders", "clinkctl_metadata", "clinkctl_commits"} {
			backUp += "CREATE TABLE old_" + table + " AS TABLE " + table + ";"
			restore += "TRUNCATE " + table + "; INSERT INTO " + table + " OVERRIDING SYSTEM VALUE TABLE old_" + table + ";"
		}
		d.sql(backUp)
		d.exits(0, "run", job, "--key", "later")
		d.sql(restore)
		d.exits(0, "run", job, "--key", "later").Says("WARN")
		d.exits(0, "run", job, "--key", "later")
		d.assertRows(7)
	})
}

func TestRecreatedTableThatTheRoleCannotRead(t *testing.T) {
	t.Parallel()
	const partitioned = "CREATE TABLE orders (id int, name text) PARTITION BY LIST (id); CREATE TABLE rest PARTITION OF orders DEFAULT"
	for _, create := range []string{unconstrained, partitioned} {
		d := newDatabase(t, "POSTGRES", create)
		d.asRole("GRANT CREATE ON SCHEMA %[1]s TO %[1]s; GRANT INSERT ON orders TO %[1]s")
		d.load(0, "orders.csv", "a")
		d.sql("ALTER TABLE orders RENAME TO away")
		d.load(4, "orders.csv", "a")
		d.sql("ALTER TABLE away RENAME TO orders")
		d.load(0, "orders.csv", "a")

		d.sql("DROP TABLE orders")
		d.load(4, "orders.csv", "a")
		d.sql(create + "; GRANT INSERT ON orders TO " + d.user)
		d.load(4, "orders.csv", "a").Says("was dropped")
	}
}

func TestAnotherURL(t *testing.T) {
	bothServers(t, unconstrained, func(_ *testing.T, d *database, _ bool) {
		args := d.args("orders.csv", "a")
		d.killAt(afterDecision(), args...)
		d.proxy.Intercept(func([]byte) tcpproxy.Action { return tcpproxy.DropRequest }) // the old address is dead
		for _, url := range []string{address(d.user, d.server), address(d.user, d.server) + "&connect_timeout=5"} {
			args[4] = url
			d.exits(0, args...)
			d.assertRows(6)
		}
	})
}

func TestDatabaseFromEnvironment(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "")
	for name, flags := range map[string][]string{"keyed": {"--key", "1"}, "cursor": {"--incremental", "cursor", "--cursor", "id", "--lag", "0s"}} {
		args := append([]string{"run", "--from", "postgres://clink@" + d.server, "--query", "SELECT 1 AS id", "--to", d.Path(name) + "/", "--format", "csv"}, flags...)
		d.Env["PGDATABASE"] = "postgres"
		d.exits(0, args...)
		d.Env["PGDATABASE"] = "template1"
		d.exits(64, args...).Says("database template1", "read postgres")
	}
}

// A role that cannot create tables has the table created for it after the failure.
func TestTableRecreatedAfterFailure(t *testing.T) {
	bothServers(t, "", func(_ *testing.T, d *database, _ bool) {
		job := d.jobFile("source: {path: '" + d.Path("{key}.csv") + "'}")
		d.WriteFile("later.csv", harness.Header+"6,x\n")
		d.exits(0, "run", job, "--keys", "orders,later")
		d.sql("ALTER TABLE orders RENAME TO away")
		d.exits(4, "run", job, "--key", "orders")
		d.sql("ALTER TABLE away RENAME TO orders")
		d.exits(0, "run", job, "--key", "orders")

		d.sql("DROP TABLE orders")
		d.exits(4, "run", job, "--key", "orders")
		d.sql(unconstrained)
		d.follow(d.exits(4, "run", job, "--keys", "orders,later"))
		d.assertRows(7)
	})
}
