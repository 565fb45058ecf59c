//go:build integration

package upserts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func mysql(t *testing.T) sqlServer {
	schema := newSchemaName()
	at := target{backend: "mysql", address: service(t, "MYSQL"), url: func(address string) string {
		return "mysql://clink:" + password + "@" + address + "/" + schema + "?ssl-mode=DISABLED"
	}}
	return newSQLServer(t, at, schema, "USE ", service(t, "MYSQL_CLIENT"), "--no-defaults", "-uroot", "-S", service(t, "MYSQL_DIR")+"/primary.sock",
		"--ssl-ca="+service(t, "MYSQL_DIR")+"/ca.pem", // loading the system's certificates takes longer than a query
		"--default-character-set=utf8mb4", "-NBre")
}

func TestMySQL(t *testing.T) {
	sqlSuite(t, mysql, "CREATE TABLE t (k varchar(10) PRIMARY KEY, v int) CHARACTER SET utf8mb4")
}

func TestMySQLAppendMetadata(t *testing.T) {
	t.Parallel()
	metadata(newFixture(t, mysql(t).target), map[string]any{})
}

func TestMySQLEvidenceWithoutPrivileges(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (id int)")
	d.exits(0, d.job("t", "", "id\n1\n")...)
	d.sql(fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s'; GRANT SELECT ON clinkctl_metadata TO %[1]s", d.schema, password))
	d.to = strings.Replace(d.to, "clink:", d.schema+":", 1)
	d.assertEvidence("present, unverifiable")
	d.sql("GRANT INSERT ON t TO " + d.schema)
	d.assertEvidence("present, unverifiable")
	d.sql("DROP TABLE t")
	d.assertEvidence("dropped, empty")
}

func TestMySQLTLSAndPrivileges(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (id int PRIMARY KEY)")
	d.sql(fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s' REQUIRE SSL; GRANT CREATE, SELECT, INSERT, UPDATE ON %[1]s.* TO %[1]s", d.schema, password))
	plain := strings.Replace(d.to, "clink:", d.schema+":", 1)
	d.checkTLS(strings.Replace(plain, "DISABLED", "VERIFY_IDENTITY&ssl-ca=", 1), service(t, "MYSQL_DIR"))
	d.to = strings.Replace(plain, "DISABLED", "REQUIRED", 1)
	d.exits(65, d.job("t", "id", "id,__row_kind\n2,delete\n")...).Says("DELETE privilege")
	d.to = plain
	d.exits(64, d.job("t", "id", "id\n1\n")...).Says("Access denied")
}

func TestMySQLTypes(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE own (id binary(3) PRIMARY KEY, e enum('it''s'), s set('a','b'), b bit(3), y year, t time,
		n decimal(50,1), l varchar(5) CHARACTER SET latin1, kept int)`)
	d.exits(0, d.job("t", "id", allTypes, "--columns", allColumns, "--create-table")...)
	d.verifySource("t", "columns: '"+allColumns+"'")
	d.assert("SELECT id, b, f, g, n, d, t, ts, tz, u, j, l, hex(bin) FROM t WHERE s = ''", "18446744073709551615|1|0.1|1e300|-1.50|2026-01-02|03:04:05.000006|"+
		"2026-01-02 03:04:05.000006|2050-01-02 02:04:05.000006|00000000-0000-0000-0000-00000000000a|[1]|[2]|FF00")
	const good = "id,e,s,b,y,t,n,l\nx,it's,\"b,a\",5,2026,-100:00:01,1e3,é\n"
	d.sql("INSERT INTO own (id, kept) VALUES ('x', 1), (x'ff00fe', 2)")
	d.exits(0, d.job("own", "id", good, "--delete-missing")...)
	d.verifySource("own", "")
	for row, column := range map[string]string{"y,no,,,,,,": "e", "y,,c,,,,,": "s", "y,,,8,,,,": "b", "y,,,,26,,,": "y", "y,,,,,01:00:00.5,,": "t", "y,,,,,,0.25,": "n", "y,,,,,,,漢": "l"} {
		d.exits(65, d.job("own", "id", good+row+"\n", keepTypes)...).Says("in.csv:3: column " + column)
	}
	d.assert("SELECT hex(id), e, s, b + 0, y, t, n, l, kept FROM own", "780000|it's|a,b|5|2026|-100:00:01|1000.0|é|1")
}

func TestMySQLUnsuitableTables(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE myisam (id int PRIMARY KEY) ENGINE = MyISAM; CREATE TABLE two (id int PRIMARY KEY, v int UNIQUE);
		CREATE TABLE prefix (id varchar(9), PRIMARY KEY (id(2))); CREATE TABLE surrogate (n int AUTO_INCREMENT PRIMARY KEY, id int UNIQUE)`)
	for table, problem := range map[string]string{"myisam": "InnoDB", "prefix": "no unique index"} {
		d.exits(64, d.job(table, "id", "id\n1\n")...).Says(problem)
	}
	d.exits(64, d.job("absent", "id", "id\n1\n", "--create-table=false")...).Says("--create-table")
	d.exits(0, d.job("two", "id", "id\n1\n")...)
	d.exits(0, d.job("surrogate", "id", "id\n1\n")...)
	d.to = strings.Replace(d.url(service(t, "MYSQL_REPLICA")), d.schema, "replicated", 1)
	d.exits(64, d.job("t", "id", "id\n1\n")...).Says("read-only")
}

func TestMySQLAppendInBatches(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (n int AUTO_INCREMENT PRIMARY KEY, v text)")
	d.to = d.url(d.proxy.Addr)
	args := d.job("t", "", "v\na\na\nthird-row\nb\nc\n", d.batchRows(2), inBatches)
	d.killAt("third-row", args...)
	d.loseState()
	p, action := d.pause("COMMIT", args...)
	action <- tcpproxy.DropReply
	d.ends(0, p).Prints("at least once")
	d.assert("SELECT v FROM t ORDER BY n", "a\na\nthird-row\nb\nc")
}

// A copy of a MySQL table has the types of its source.
func TestMySQLOwnKeyTypes(t *testing.T) {
	d, source := newDatabase(t, mysql, "SELECT 1"), mysql(t)
	keys := map[string][2]string{
		"char(3)": {"'a'", "'b'"}, "varchar(768) CHARACTER SET utf8mb4": {"'a'", "'b'"}, "varchar(3000) CHARACTER SET latin1": {"'a'", "'b'"},
		"binary(16)": {"'a'", "x'ff'"}, "varbinary(9)": {"'a'", "x'6100'"}, "enum('a','b')": {"'a'", "'b'"}, "set('a','b')": {"''", "'a,b'"},
		"boolean": {"0", "2"}, "mediumint unsigned": {"0", "16777215"}, "int(5) zerofill": {"1", "2"}, "bit(64)": {"0", "x'ffffffffffffffff'"},
		"float": {"0.1", "0.2"}, "double(9,2)": {"0.11", "0.12"}, "decimal(65,30)": {"1", "1.000000000000000000000000000001"},
		"year": {"1901", "2155"}, "date": {"'2026-01-01'", "'2026-01-02'"}, "time(3)": {"'-100:00:00'", "'00:00:00.001'"},
		"datetime(3)": {"'2026-01-01'", "'2026-01-01 00:00:00.001'"}, "timestamp": {"'2026-01-01'", "'2026-01-02'"},
	}
	if strings.Contains(d.sql("SELECT version()"), "MariaDB") {
		keys["uuid"] = [2]string{"'f81d4fae-7dec-11d0-a765-00a0c91e6bf6'", "'00000000-0000-0000-0000-000000000001'"}
		keys["inet4"] = [2]string{"'10.0.0.1'", "'10.0.0.2'"}
		keys["inet6"] = [2]string{"'::1'", "'::ffff:10.0.0.1'"}
	}
	const inUTC = "SET time_zone = '+00:00';"
	create := inUTC
	change := ""
	query := inUTC
	for declared, values := range keys {
		table := newSchemaName()
		create += fmt.Sprintf("CREATE TABLE %s (id %s PRIMARY KEY, n int); INSERT INTO %[1]s VALUES (%[3]s, 0), (%[4]s, 1);", table, declared, values[0], values[1])
		change += fmt.Sprintf("DELETE FROM %s WHERE n = 0; UPDATE %[1]s SET n = 2;", table)
		query += fmt.Sprintf("SELECT %q, hex(concat(id)), n FROM %s ORDER BY n;", declared, table)
	}
	for _, statements := range []string{create, change} {
		source.sql(statements)
		d.exits(0, "run", "--from", source.url(source.address), "--from-tables", "*", "--to", d.to, "--table", "{table}",
			"--mode", "upsert", "--delete-missing", "--create-table")
		d.assert(query, source.sql(query))
	}
}
