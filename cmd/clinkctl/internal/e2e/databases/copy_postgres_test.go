//go:build integration

package databases

import (
	"strings"
	"testing"
)

// newPostgresCopier reads and writes as two roles whose settings change how text is written and read.
func newPostgresCopier(t *testing.T, columns string) copier {
	t.Parallel()
	db := newPostgres(t)
	reader := uniqueName()
	writer := uniqueName()
	db.exec("CREATE TYPE mood AS ENUM ('ok', 'so, so')", "CREATE TYPE pair AS (a int, b text)",
		"CREATE DOMAIN price AS numeric(7,2)", "CREATE DOMAIN ids AS int[]")
	db.createSource(columns)
	for role, settings := range map[string][]string{
		reader: {"TimeZone = 'Europe/Amsterdam'", "DateStyle = 'SQL, DMY'", "bytea_output = escape", "extra_float_digits = -3"},
		writer: {"TimeZone = 'America/St_Johns'", "DateStyle = 'German, YMD'", "IntervalStyle = sql_standard", "xmloption = document", "array_nulls = off"},
	} {
		db.exec("CREATE ROLE " + role + " LOGIN PASSWORD '" + password + "'")
		for _, setting := range settings {
			db.exec("ALTER ROLE " + role + " SET " + setting)
		}
		t.Cleanup(func() { db.exec("DROP OWNED BY "+role, "DROP ROLE "+role) })
	}
	db.exec("GRANT SELECT ON src TO "+reader, "GRANT CREATE ON SCHEMA public TO "+writer,
		"ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO "+writer)
	return copier{database: db, from: strings.Replace(db.url, "clink", reader, 1), to: strings.Replace(db.url, "clink", writer, 1),
		like: "CREATE TABLE %s (LIKE src INCLUDING ALL)", dump: func(table string) string { return db.client("SELECT * FROM " + table + " ORDER BY id") }}
}

// postgresTypes returns a table's types, separated by commas.
func (c copier) postgresTypes(table string) string {
	return c.client("SELECT string_agg(format_type(atttypid, atttypmod), ',' ORDER BY attnum) FROM pg_attribute WHERE attnum > 0 AND attrelid = '" + table + "'::regclass")
}

func TestPostgresCopiesInBinary(t *testing.T) {
	c := newPostgresCopier(t, `
		date | '2026-01-02' | 'infinity' | '-infinity'
		timestamp | 'infinity' | '2026-01-02 03:04:05.678' | '-infinity'
		timestamptz(3) | '-infinity' | 'infinity' | '1900-01-02 03:04:05.678Z'
		time | '24:00' | '00:00' | '23:59:59.999999'
		numeric(8,2) | 'NaN' | -999999.99 | 0
		numeric(38,10) | 1e27 | 'NaN' | -1e-10
		numeric(2,-3) | 12000 | 'NaN'
		numeric | 'NaN' | 1.500 | 1e-45
		float4 | 'NaN' | '-0' | '1e-45' | '3.4028235e38' | '-Infinity'
		float8 | 'Infinity' | '-0' | '5e-324' | '1.7976931348623157e308' | 0.30000000000000004
		int2 | -32768 | 32767
		int8 | -9223372036854775808 | 9223372036854775807
		bool | true | false
		char(3) | 'a' | ''
		varchar(9) | E'\\N\t\r\n' | '😀 '
		bytea | '\x005c' | ''
		uuid | 'ffffffff-ffff-ffff-ffff-ffffffffffff'
		jsonb | 'null' | '"a"' | '{"a": 1e400}'`)
	c.checkModes()
	equal(t, c.postgresTypes("created"), c.postgresTypes("src"))
	c.exec("ALTER TABLE " + c.create("watched") + " ADD CHECK (current_query() LIKE '%FORMAT binary%')")
	c.run(0, "watched")
}

func TestPostgresCopiesBuiltInTypes(t *testing.T) {
	c := newPostgresCopier(t, `
		date | '4714-11-24 BC' | '0001-02-29 BC' | '10000-01-01' | '5874897-12-31'
		timestamp | '4714-11-24 00:00 BC' | '0001-12-31 23:59:59.999999 BC' | '294276-12-31 23:59:59.999999'
		timestamptz | '4714-11-24 00:00Z BC' | '10000-01-01 00:00Z' | '294276-12-31 23:59:59.999999Z'
		timetz | '24:00-15:59' | '00:00:00.000001+15:59:59'
		interval | '-1 day -2 hours' | '-1 year 2 days 03:00' | '178000000 years' | '-1 mon 0.000001 sec'
		interval day to second(1) | '1 day 0.5 sec'
		numeric | 'Infinity' | '-Infinity' | 1e2000 | 1e-2000
		numeric(60,20) | 'NaN' | 1e39
		numeric(2,5) | 0.00012
		money | '-92233720368547758.08' | '92233720368547758.07' | '0.01'
		oid | 4294967295
		"char" | 'a' | '' | '\377'
		name | 'a b'
		bit(3) | '101'
		varbit(9) | '' | '111111111'
		inet | '::ffff:1.2.3.4/128' | '10.0.0.1/8'
		cidr | '10/8'
		macaddr | '08:00:2b:01:02:03'
		macaddr8 | '08:00:2b:01:02:03:04:05'
		xml | 'a<b/>' | '<?xml version="1.1"?><a/>' | '<!DOCTYPE a><a/>' | ''
		point | '(NaN,-0)' | '(0.30000000000000004,1e308)'
		line | '{1,2,3}'
		lseg | '[(1,2),(3,4)]'
		box | '(3,4),(1,2)'
		path | '[(1,2),(3,4)]'
		polygon | '((1,2),(3,4),(5,0))'
		circle | '<(1,2),3>'
		tsvector | $$'a\\b':1A 'it''s'$$ | ''
		tsquery | 'a & !b <2> c:*'
		jsonpath | '$.a[*] ? (@ > 1)'
		pg_lsn | 'FFFFFFFF/FFFFFFFF'
		pg_snapshot | '10:20:10,14'
		tid | '(4294967295,65535)'
		xid8 | '18446744073709551615'
		int2vector | '1 2'
		int4range | 'empty' | '(,5)'
		numrange | '[1.50,NaN]'
		tstzrange | '[-infinity,infinity]' | '["0044-03-15 12:00Z BC",)'
		datemultirange | '{[2026-01-02,2026-03-04),[2027-01-01,infinity)}'
		int[] | '{{1,2},{3,NULL}}' | '[0:1]={1,2}' | '[-2:-1][3:3]={{1},{2}}' | '{}'
		int[][] | '{1}' | '{{1}}'
		text[] | '{"",NULL,"NULL","a\"b\\","[1]"}' | '[2:2]={a}'
		varchar(2)[] | '{{ab}}'
		bytea[] | '{{"\\x00ff"}}'
		float8[] | '{NaN,-0,0.30000000000000004}'
		numeric(4,-1)[] | '[-1:0]={NaN,10}'
		timestamptz[] | '{infinity,"1800-01-02 03:04Z"}'
		timestamp(0)[] | '[-2:-1]={"0044-03-15 12:00 BC",NULL}'
		time[] | '{24:00}'
		interval[] | '{"-1 day -2 hours"}'
		money[] | '{1234.5,-1}'
		jsonb[] | '{{"null",NULL,"[1]"}}'
		box[] | '{(3,4),(1,2);(7,8),(5,6)}' | '[0:0][0:1]={{(3,4),(1,2);NULL}}'`)
	c.checkModes()
	equal(t, c.postgresTypes("created"), c.postgresTypes("src"))
	equal(t, c.postgresTypes("evolved"), c.postgresTypes("src"))
	for _, mode := range []string{"append", "replace"} { // with a file, the arrays are lists, and the numbers have a scale
		c.call(0, "run", "--name", mode, "--from", c.from, "--query", "SELECT 1 AS id, '{(3,4),(1,2);(7,8),(5,6)}'::box[] AS b, 1.50 AS n",
			"--to", c.to, "--table", "listed", "--create-table", "--mode", mode, "--set", "sinks.1.to="+c.Path(mode+".ndjson"))
		equal(t, c.dump("listed"), "1\t{(3,4),(1,2);(7,8),(5,6)}\t1.500000000")
	}
	equal(t, c.postgresTypes("listed"), "integer,box[],numeric(38,9)")
}

func TestPostgresCopiesOtherTypes(t *testing.T) {
	c := newPostgresCopier(t, `
		price | 'NaN' | 1.5
		price[] | '{{NaN}}'
		ids | '[0:0]={1}'
		ids[] | '{"{1,2}"}'
		mood | 'so, so'
		mood[] | '{{ok,"so, so"}}'
		pair | '(1,"a ""b""")' | '(,)'
		pair[] | '[0:0]={"(1,a)"}'
		regclass | 'pg_class'
		json | '{"a": 2}'
		json[] | '{{1}}'`)
	c.checkModes()
	equal(t, c.postgresTypes("created"), "integer,numeric(7,2),numeric(7,2)[],integer[],text[],text,text[],text,text[],text,json,json[]")

	c.exec(`UPDATE src SET c9 = '{"b":1, "a":"\u0000","b":3}'`)
	c.run(0, c.create("spelled"), "--mode", "upsert", "--primary-key", "id")
	c.same("spelled")
	c.run(0, "typed", "--create-table", "--columns", "id,c0:string")
	equal(t, c.postgresTypes("typed"), "integer,text")

	// A column of another type does not get the server's text.
	c.exec("CREATE TABLE other (id int, c0 bigint, c2 jsonb)", "UPDATE src SET c0 = NULL, c2 = '{1}' WHERE id > 1")
	c.run(0, "other", "--columns", "id,c0,c2", "--on-schema-change", "fail", "--on-bad-row", "reject", "--rejects-to", c.Path("unfit")+"/")
	equal(t, c.client("SELECT count(*), min(c2::text) FROM other"), "2\t[1]")
}

func TestPostgresCopiesUsedColumn(t *testing.T) {
	newPostgresCopier(t, `date | '2026-01-02' | '-infinity' | '0044-03-15 BC' | 'infinity'`).checkUses()
}

func TestPostgresTypeAdvice(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec(`CREATE TABLE t AS SELECT 1 AS id, 'infinity'::timestamptz AS "valid to", 1.50 AS total, '-1234.56'::money AS paid`)
	args := []string{"--from-table", "t"}
	r := db.call(65, db.command(args...)...)
	args = append(args, suggestion(t, r.Err, "outside the years", 0)...)
	equal(t, db.export(args...), `{"id":1,"valid to":"infinity","total":1.500000000,"paid":"-$1,234.56"}`)

	job := db.command(args...)
	equal(t, strings.Count(db.call(0, append(job, "--key", "1")...).Err, "of type money"), 1)
	equal(t, strings.Count(db.call(0, append(job, "--key", "2", "-q")...).Err, "of type money"), 0)
	args = append(args, "--type", "paid:decimal(18,2)")
	equal(t, db.export(args...), `{"id":1,"valid to":"infinity","total":1.500000000,"paid":-1234.56}`)

	args = []string{"--query", `SELECT id, "valid to" AS v FROM t`, "--type", "until:timestamptz from=v"}
	r = db.call(65, db.command(args...)...)
	equal(t, db.export(append(args, suggestion(t, r.Err, "outside the years", 0)...)...), `{"id":1,"until":"infinity"}`)
}
