//go:build integration

package upserts

import (
	"fmt"
	"strings"
	"testing"
)

// The server's zone is +02:00.
func TestMySQLTimeZone(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE t (id int PRIMARY KEY, at timestamp NULL, created datetime DEFAULT CURRENT_TIMESTAMP);
		CREATE TABLE unaffected (id int PRIMARY KEY, at datetime, created timestamp DEFAULT CURRENT_TIMESTAMP)`)
	const zone = "--set=sinks.0.mysql.time_zone="
	quiet := func(args []string) {
		t.Helper()
		if r := d.exits(0, args...); strings.Contains(r.Err, "time zone") {
			t.Error(r.Err)
		}
	}
	d.exits(65, d.job("t", "id", "id,at,created\n1,2026-01-01 10:00:00,\n")...).Says("has no offset", zone[len("--set="):]+"+02:00")
	d.exits(64, d.job("t", "id", "id,at\n1,2026-01-01 10:00:00Z\n")...).Says("time zone is +02:00", "`created`", "time_zone")
	quiet(d.job("t", "id", "id,at\n1,2026-01-01 10:00:00Z\n", zone+"UTC"))
	quiet(d.job("t", "id", "id,at\n2,2026-01-01 10:00:00\n", zone+"UTC"))
	quiet(d.job("t", "id", "id,at\n3,2026-01-01 10:00:00\n", zone+"+02:00"))
	quiet(d.job("t", "id", "id,at\n4,2026-01-01T10:00:00Z\n", zone+"+02:00"))
	quiet(d.job("unaffected", "id", "id,at\n1,2026-01-01 10:00:00\n"))
	d.assert("SELECT hour(at), timestampdiff(HOUR, created, now()) FROM t ORDER BY id", "12|2\n12|2\n10|0\n12|0")
	d.exits(64, d.job("t", "id", "id\n5\n", zone+"x'y")...).Says("+09:00")
	d.exits(64, d.job("t", "id", "id\n5\n", zone+"Asia/Tokyo")...).Says("time zone tables")
	d.exits(64, d.replace("day(at) = 2026-01-01", "id,at\n5,2026-01-01 10:00:00\n", zone+"+02:00")...).Says("a scope is in UTC")
}

func TestMySQLFloats(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (id int PRIMARY KEY, m double(10,2), f float, g double)")
	const columns, good = "--columns=id:int64,m:decimal(12,3),f:int64,g:int64", "id,m,f,g\n1,1.230,16777216,9007199254740992\n"
	for row, column := range map[string]string{"2,1.239,,": "m", "2,100000000,,": "m", "2,,16777217,": "f", "2,,,9007199254740993": "g"} {
		d.exits(65, d.job("t", "id", good+row+"\n", columns, keepTypes)...).Says("in.csv:3: column " + column)
	}
	d.exits(65, d.job("t", "id", "id,m\n2,1.239\n", keepTypes)...).Says("column m")
	d.exits(0, d.job("t", "id", good, columns, keepTypes)...)
	d.exits(0, d.job("t", "id", "id,m,f\n2,0.1,0.123456789\n", "--type=m:float32", keepTypes)...)
	d.assert("SELECT m FROM t ORDER BY id", "1.23\n0.10")
}

func newTableWithKey(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, "SELECT 1")
	d.exits(64, d.job("t", "", "id,v\na,1\n", "--primary-key=id", "--create-table=false")...).Says("upsert")
	d.exits(0, d.job("t", "", "id,v\na,1\nA,2\n", "--primary-key=id", "--create-table")...)
	d.assert("SELECT column_name FROM information_schema.key_column_usage WHERE table_name = 't' AND table_schema = '"+d.schema+"'", "id")
	if r := d.Wait(d.Start("clinkctl", d.job("t", "", "id,v\na,3\n", "--primary-key=id", "--create-table")...)); r.Code == 0 {
		t.Error("an append overwrote a key")
	}
	d.assert("SELECT v FROM t ORDER BY v", "1\n2")
}

func TestMySQLNewTableWithKey(t *testing.T)    { newTableWithKey(t, mysql) }
func TestPostgresNewTableWithKey(t *testing.T) { newTableWithKey(t, postgres) }

// It changes a setting of the whole server, so it does not run in parallel.
func TestMySQLRequiredPrimaryKey(t *testing.T) {
	s := mysql(t)
	d := &database{fixture: newFixture(t, s.target), schema: s.schema, sql: s.sql, to: s.url(s.address)}
	setting := "sql_require_primary_key"
	if strings.Contains(d.sql("SELECT version()"), "MariaDB") {
		setting = "innodb_force_primary_key"
	}
	d.sql("SET GLOBAL " + setting + " = ON")
	defer d.sql("SET GLOBAL " + setting + " = OFF")
	d.exits(0, d.job("keyless", "", "id\n1\n1\n", "--create-table")...)
	assertEqual(t, "1\n1", strings.TrimSpace(d.sql("SELECT * FROM keyless")))
	d.exits(0, d.job("t", "", "id\n1\n", "--create-table", "--primary-key=id", "--json")...).Prints(`"exactly_once"`)
}

// It needs a test plugin, which MySQL's packages lack.
func TestMariaDBCleartextLogin(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (id int PRIMARY KEY)")
	d.sql(fmt.Sprintf(`INSTALL PLUGIN cleartext_plugin_server SONAME 'auth_test_plugin.so';
		CREATE USER %s IDENTIFIED WITH cleartext_plugin_server AS '%s'; GRANT ALL ON %[1]s.* TO %[1]s`, d.schema, password))
	defer d.sql("DROP USER " + d.schema + "; UNINSTALL PLUGIN cleartext_plugin_server")
	url := strings.NewReplacer("clink:", d.schema+":", "ssl-mode=DISABLED", "").Replace(d.to)
	const enable = "enable-cleartext-plugin=true"
	d.to = url + "ssl-mode=REQUIRED"
	d.exits(64, d.job("t", "id", "id\n1\n")...).Says(enable)
	d.to = url + enable
	d.exits(64, d.job("t", "id", "id\n2\n")...).Says("ssl-mode=PREFERRED does not protect")
	d.to = url + enable + "&ssl-mode=DISABLED"
	d.exits(0, d.job("t", "id", "id\n3\n")...)
	d.to = url + enable + "&ssl-ca=" + service(t, "MYSQL_DIR") + "/ca.pem"
	d.exits(0, d.job("t", "id", "id\n4\n")...)
	d.exits(0, "run", "--from", d.to, "--query", "SELECT id FROM t ORDER BY id", "--to", d.Path("out.csv"))
	assertEqual(t, "id\n3\n4\n", d.ReadFile("out.csv"))
}
