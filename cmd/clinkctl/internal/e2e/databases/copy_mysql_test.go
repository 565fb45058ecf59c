//go:build integration

package databases

import (
	"strings"
	"testing"
)

func newMySQLCopier(t *testing.T, columns func(mariaDB bool) string) copier {
	db, user := newMySQL(t), uniqueName()
	db.exec("SET sql_mode = 'STRICT_ALL_TABLES,ALLOW_INVALID_DATES'", "CREATE USER "+user+" IDENTIFIED BY '"+password+"'",
		"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON "+db.name+".* TO "+user)
	t.Cleanup(func() { db.exec("DROP USER " + user) })
	db.createSource(columns(strings.Contains(db.client("SELECT version()"), "MariaDB")))
	// The client rounds floats and prints bytes as they are.
	shown := db.client(`SELECT concat(if(data_type IN ('float', 'double'), 'cast(', 'hex(concat('), column_name, if(data_type IN ('float', 'double'), ' AS double)', '))'))
		FROM information_schema.columns WHERE table_schema = database() AND table_name = 'src' ORDER BY ordinal_position`)
	url := strings.Replace(db.url, "clink", user, 1)
	return copier{database: db, from: url, to: url, like: "CREATE TABLE %s LIKE src",
		dump: func(table string) string {
			return db.client("SELECT " + strings.ReplaceAll(shown, "\n", ",") + " FROM " + table + " ORDER BY id")
		}}
}

// mysqlTypes returns a table's types, one per line.
func (c copier) mysqlTypes(table string) string {
	return c.client("SELECT column_type, collation_name FROM information_schema.columns WHERE table_schema = database() AND table_name = '" + table + "' ORDER BY ordinal_position")
}

func TestMySQLCopiesBuiltInTypes(t *testing.T) {
	c := newMySQLCopier(t, func(mariaDB bool) (own string) {
		if mariaDB {
			own = `uuid | 'f81d4fae-7dec-11d0-a765-00a0c91e6bf6'
				inet6 | '::ffff:1.2.3.4'
				inet4 | '255.255.255.255'`
		}
		return own + `
			date | '0000-00-00' | '2020-00-01' | '2020-02-31' | '0000-01-01' | '9999-12-31'
			datetime | '0000-00-00' | '2020-01-00 23:59:59' | '0001-01-01'
			datetime(6) | '0000-00-00 00:00:00.000001' | '9999-12-31 23:59:59.999999'
			timestamp(3) | '0000-00-00' | '1970-01-01 00:00:01' | '2038-01-19 03:14:07.999'
			time | '100:00:00' | '-838:59:59' | '838:59:59' | '24:00:00' | '00:00:00'
			time(6) | '-00:00:00.000001' | '838:59:58.999999' | '01:02:03.4'
			year | 0 | 1901 | 2155
			boolean | -128 | 127
			mediumint unsigned | 16777215
			int(5) zerofill | 12
			bigint | -9223372036854775808 | 9223372036854775807
			bigint unsigned | 18446744073709551615
			bit(1) | 0 | 1
			bit(64) | 0xffffffffffffffff | 48
			decimal(65,30) | -99999999999999999999999999999999999.999999999999999999999999999999 | 0
			decimal(65,0) zerofill | 1
			decimal(30,30) | 0.000000000000000000000000000001
			decimal(5,2) unsigned | 999.99
			float | 3.402823466e38 | 1e-45 | 16777215 | 0.1 | -0e0
			double | -1.7976931348623157e308 | 5e-324 | 0.30000000000000004 | -0e0
			float(10,2) | 99999999.99 | 1.14 | 1234567.89
			double(10,2) | 1.14 | -0.01 | 99999999.99
			char(3) | 'a' | '' | '😀é'
			varchar(20) COLLATE utf8mb4_bin | 'a\0\\ ' | '\n'
			varchar(20000) CHARACTER SET latin1 | 'é€'
			varchar(3) CHARACTER SET utf16 | '😀😀😀'
			tinytext CHARACTER SET latin1 | repeat('é', 255)
			mediumtext | repeat('😀', 70000)
			binary(3) | 0xff | ''
			varbinary(3) | 0x2000 | ''
			tinyblob | repeat(0xff, 255)
			enum('2','1','','it''s','a\\','l\nb','x'',''y',''') , z int) -- ') | '1' | '' | 'it''s' | 'a\\' | 'l\nb' | 'x'',''y' | ''') , z int) --'
			enum('a','A') COLLATE utf8mb4_bin | 'A'
			set('b','a','é''') | 'a,b' | '' | 'é'''
			json | '{"a": [1.50, "\\u0000"]}' | 'null' | '"a"'
			geometry | ST_GeomFromText('LINESTRING(0 0,1 1)')
			point | point(1, 2)`
	})
	c.exec("SET @mode = @@global.sql_mode", "SET GLOBAL sql_mode = 'TRADITIONAL,NO_BACKSLASH_ESCAPES'")
	defer c.exec("SET GLOBAL sql_mode = @mode")
	c.checkModes()
	want := strings.ReplaceAll(c.mysqlTypes("src"), "(10,2)", "")
	equal(t, c.mysqlTypes("created"), want)
	equal(t, c.mysqlTypes("evolved"), want)
	c.run(0, c.create("zoned"), "--set", "sinks.0.mysql.time_zone=-09:00")
	c.same("zoned")
}

func TestMySQLCopiesHiddenLabels(t *testing.T) {
	t.Parallel()
	c := newMySQLCopier(t, func(bool) string { return "enum('a','😀') | '😀' | 'a' \n set('😀','a') | 'a,😀'" })
	c.run(0, c.create("labelled"))
	c.same("labelled")
	c.run(0, "created", "--create-table")
	c.same("created")
}

func TestMySQLCreatesTableForViewAndQuery(t *testing.T) {
	t.Parallel()
	c := newMySQLCopier(t, func(bool) string {
		return "varchar(16000) | 'a' \n time | '-100:00:00' \n varchar(5) | 'k' | 'K' | 'k '"
	})
	c.exec("CREATE VIEW wide AS SELECT id, c0, c1, c2, c0 AS again FROM src", "UPDATE src SET c2 = '' WHERE id = 4")
	load := func(table string, args ...string) {
		c.call(0, append([]string{"run", "--name", table, "--from", c.from, "--to", c.to, "--table", table, "--create-table"}, args...)...)
		c.same(table)
	}
	load("viewed", "--from-table", "wide")
	load("queried", "--query", "SELECT * FROM src")
	load("keyed", "--from-table", "src", "--mode", "upsert", "--primary-key", "c2")
	contains(t, c.mysqlTypes("queried"), "time\t")
	contains(t, c.mysqlTypes("keyed"), "varchar(5)")
}

func TestMySQLCopiesUsedColumn(t *testing.T) {
	t.Parallel()
	newMySQLCopier(t, func(bool) string { return `date | '2026-01-02' | '0000-00-00' | '2020-00-01' | '2020-02-31'` }).checkUses()
}

func TestMySQLZeroDates(t *testing.T) {
	t.Parallel()
	c := newMySQLCopier(t, func(bool) string { return "date | 0 \n datetime(2) | 0 \n timestamp | 0" })
	c.exec("DELETE FROM src WHERE id > 1")
	message := c.call(65, c.command("--from-table", "src")...).Err
	null, text := suggestion(t, message, `"0000-00-00"`, 0), suggestion(t, message, `"0000-00-00"`, 1)
	equal(t, c.export(append(null, "--from-table", "src")...), `{"id":1,"c0":null,"c1":null,"c2":null}`)
	equal(t, c.export(append(text, "--query", "SELECT id, c0 FROM src")...), `{"id":1,"c0":"0000-00-00"}`)
	c.fails(65, "NULL", append(null, "--from-table", "src", "--type", "c0:date!")...)
	c.exec("CREATE TABLE partly (d date)", "INSERT INTO partly VALUES ('2020-00-01')")
	c.fails(65, "--type d:string", append(null, "--from-table", "partly")...)

	// The option does not make a committed key another export.
	c.run(0, c.create("kept"), "--key", "1")
	c.run(0, "kept", append(null, "--key", "1")...)
	c.same("kept")
	c.run(0, c.create("nulled"), null...)
	equal(t, c.client("SELECT * FROM nulled"), "1\tNULL\tNULL\tNULL")

	c.WriteFile("zero.csv", "id,c0\n1,0000-00-00\n")
	c.call(65, "run", "--from", c.Path("zero.csv"), "--to", c.to, "--table", c.create("loaded")).Says("cannot be stored exactly")
}

func TestMySQLCopyKeepsKeyCollation(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.exec("CREATE TABLE t (email varchar(20) COLLATE utf8mb4_general_ci PRIMARY KEY)", "INSERT INTO t VALUES ('a')")
	for _, email := range []string{"Bob@example.com", "bob@example.com"} {
		db.exec("UPDATE t SET email = '" + email + "'")
		db.call(0, "run", "--from", db.url, "--from-table", "t", "--to", db.url, "--table", "copied", "--create-table", "--mode", "upsert", "--primary-key", "email")
		equal(t, db.client("SELECT email FROM copied"), email)
	}
}
