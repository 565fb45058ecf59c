//go:build integration

package pgsink

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// TestMatchesPsql loads the same files with clinkctl and \copy.
func TestMatchesPsql(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ columns, rows, formats string }{
		"binary": {"a bool, b int2, c int8, d real, e float8, f numeric, g price, h date, i time, j timestamp, k timestamptz, l uuid, m jsonb, n bytea, o mood, p char(6), q json",
			`t,-32768,+7,0.1,-1e300,-0.00012300,1.5,0001-01-01,23:59:59.5,1969-12-31 23:59:59.000001,2020-01-02 03:04:05+05:30,f81d4fae-7dec-11d0-a765-00a0c91e6bf6,"{""a"": ""\n""}",\x00ff,ok,é\N,[1 ]
f,+1,9223372036854775807,NaN,-0,123456789012345678901234567890123456789012.5,-0,9999-12-31,00:00:00,2020-01-02T03:04:05,2020-01-02T03:04:05Z,,null,\x,sad,"",1
,,,,,10000.,,,,,,,,,,,
`, "b"},
		"text": {"a bool, b int[], c mood[], d interval, e inet, f date, g timestamptz, h text, i int4range, j numeric",
			"yes,\"{{1,NULL},{3,4}}\",{ok},1 day,10.0.0.0/8,Jan 2 2020,2020-01-02 03:04,\"a\tb\r\n\\N\",\"[1,3)\",1e3\noff,[2:2]={5},{},,,infinity,epoch,\\.,empty,NaN\n", "t"},
		"arrays": {"a int[], b text[], c numeric(5,2)[], d jsonb[], e bytea[], f timestamptz[], g varchar(3)[], h uuid[], i bool[], j float8[]",
			`"{1,NULL,-3}","{a b,null,""NULL"","""",""\""\\,}""}","{1.5,NaN}","{""{\""a\"": 1}"",1}","{""\\x00ff""}","{""2020-01-02 03:04:05+01"",infinity}",{é},{f81d4fae-7dec-11d0-a765-00a0c91e6bf6},"{t,f}","{0.1,-0}"
{},{},{},{},{},{},{},{},{},{}
,,,,,,,,,
`, "b"},
		"late arrays":   {"a int[], b text[]", strings.Repeat(`"{1,2}","{""a\\b"",NULL}"`+"\n", 100_000) + "{{1}},{ a }\n{3},\"{\"\"\t\"\"}\"\n", "bt"},
		"enum arrays":   {"a mood[], b price[]", "{ok},{1.5}\n", "t"},
		"late fallback": {"a date, b int", strings.Repeat("2020-01-02,1\n", 150_000) + "infinity, 2\n", "bt"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t, "POSTGRES", "CREATE TYPE mood AS ENUM ('ok', 'sad'); CREATE DOMAIN price AS numeric(8,2);"+
				"CREATE TABLE orders ("+c.columns+"); CREATE TABLE want (LIKE orders)")
			d.WriteFile("in.csv", d.sql("COPY want TO STDOUT CSV HEADER")+"\n"+c.rows)
			d.sql(`\copy want from in.csv csv header`)
			usedText := atomic.Bool{}
			usedBinary := atomic.Bool{}
			d.proxy.Intercept(func(request []byte) tcpproxy.Action {
				usedText.CompareAndSwap(false, bytes.Contains(request, []byte("STDIN\x00")))
				usedBinary.CompareAndSwap(false, bytes.Contains(request, []byte("FORMAT binary")))
				return tcpproxy.Forward
			})
			d.load(0, "in.csv", "a")
			d.assert("SELECT t::text, count(*) FROM orders t GROUP BY 1 ORDER BY 1", d.sql("SELECT t::text, count(*) FROM want t GROUP BY 1 ORDER BY 1"))
			if usedText.Load() != strings.Contains(c.formats, "t") || usedBinary.Load() != strings.Contains(c.formats, "b") {
				t.Errorf("text COPY: %v, binary COPY: %v", usedText.Load(), usedBinary.Load())
			}
		})
	}
}

func TestCreateTableFromParquet(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "")
	d.WriteFile("in.ndjson", `{"Id":18446744073709551615,"d":1.5,"f":0.1,"b":"AP8=","l":["a\"\\",null,"NULL"],"s":{"x":1},"t":"2020-01-02T03:04:05+01:00","j":"x"}`+"\n"+`{"Id":1,"l":[]}`+"\n")
	d.exits(0, "run", "--from", d.Path("in.ndjson"), "--to", d.Path("in.parquet"),
		"--columns", "Id:uint64!,d:decimal(30,2),f:float32,b:binary,l:list<string>,s:struct<x:int8>,t:timestamptz,j:json")
	d.load(64, "in.parquet", "a", "--create-table=false").Says("--create-table")
	d.load(0, "in.parquet", "a")
	d.assert("TABLE orders", `18446744073709551615|1.50|0.1|\x00ff|{"a\"\\",NULL,"NULL"}|{"x": 1}|2020-01-02 02:04:05+00|"x"`+"\n1||||{}|||")
	d.assert("SELECT string_agg(format_type(atttypid, atttypmod), ';' ORDER BY attnum) FROM pg_attribute WHERE attrelid = 'orders'::regclass AND attnum > 0",
		"numeric(20,0);numeric(30,2);real;bytea;text[];jsonb;timestamp with time zone;jsonb")
}

func TestTableFeatures(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", `CREATE TABLE orders (n int GENERATED ALWAYS AS IDENTITY, id int, twice int GENERATED ALWAYS AS (id * 2) STORED,
			note text DEFAULT 'none', "a""; b" text[], doc jsonb) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF orders FOR VALUES FROM (0) TO (10); CREATE TABLE high PARTITION OF orders DEFAULT`)
	d.WriteFile("in.ndjson", `{"doc":"x","ID":1,"twice":0,"a\"; b":["é\u00e9,",null,3]}`+"\n"+`{"ID":"11","doc":{"a":1},"a\"; b":"{x}"}`+"\n")
	d.load(0, "in.ndjson", "a", "--verbose").Says("is generated")
	d.assert("TABLE orders", `1|1|2|none|{"éé,",NULL,3}|"x"`+"\n"+`2|11|22|none|{x}|{"a": 1}`)
	d.load(64, "orders.csv", "b", "--on-schema-change=fail").Says(`no column "name"`)
}

func TestBadRows(t *testing.T) {
	bothServers(t, "CREATE TABLE orders (id int PRIMARY KEY, n numeric(4,1) NOT NULL CHECK (n > 0) UNIQUE DEFERRABLE INITIALLY DEFERRED)", func(_ *testing.T, d *database, _ bool) {
		for row, says := range map[string][]string{
			"1,2": {"in.csv:3", "orders_pkey"}, "2,-1": {"in.csv:3", "orders_n_check"}, "2,": {"in.csv:3", "not-null"},
			"x,2": {"in.csv:3", "column id"}, "2,1.25": {"in.csv:3", "exactly"}, "2,1": {"in.csv:3", "orders_n_key"},
		} {
			d.WriteFile("in.csv", "id,n\n1,1\n"+row+"\n3,3\n")
			d.load(65, "in.csv", "a", "--on-schema-change=fail").Says(says...)
		}
		d.assertRows(0)
		d.WriteFile("in.csv", "id,n\n1,1\n2,2\n")
		d.load(0, "in.csv", "a")
		d.WriteFile("in.csv", "id,n\n3,3\nx,4\n5,5.55\n")
		d.load(0, "in.csv", "b", "--on-schema-change=fail", "--on-bad-row", "reject", "--rejects-to", d.Path("bad"))
		d.assertRows(3)
	})
}

func TestBadRowInLargeSource(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	d.WriteSource(30_000, 0, 400)
	d.Rows[5_000], d.Rows[12_000] = " 5000,starts a text COPY\n", "7,duplicate\n"
	d.WriteFile("orders.csv", harness.Header+strings.Join(d.Rows, ""))
	d.load(65, "orders.csv", "a").Says("orders.csv:12002", "orders_pkey")
	d.load(4, "orders.csv", "b", "--commit", "checkpoint", "--checkpoint-rows", "10000").Says("orders.csv:12002")
	d.assertRows(10_000)
	d.assertNothingOpen()
}

func TestStockServer(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES_STOCK", "")
	d.load(64, "orders.csv", "a", "--set", "sinks.0.postgres.two_phase=on").Says("max_prepared_transactions")
	d.load(0, "orders.csv", "a", "--verbose").Says("ordinary transaction")
	d.loseState()
	d.load(0, "orders.csv", "a")
	d.assertRows(6)
}

func TestReplace(t *testing.T) {
	bothServers(t, orders+"INSERT INTO orders VALUES (1), (100)", func(_ *testing.T, d *database, _ bool) {
		p, action := d.pause(afterDecision(), d.args("orders.csv", "a", "--mode", "replace")...)
		d.assertRows(2)
		action <- tcpproxy.Forward
		d.Wait(p).Exits(0, "")
		d.WriteFile("empty.csv", harness.Header)
		d.load(0, "empty.csv", "b", "--mode", "replace", "--on-empty", "skip")
		d.assertRows(6)
		d.load(0, "empty.csv", "c", "--mode", "replace", "--on-empty", "write")
		d.assertRows(0)
		d.sql("CREATE TABLE items (id int REFERENCES orders ON DELETE CASCADE)")
		d.load(0, "orders.csv", "d", "--mode", "replace")
		d.sql("INSERT INTO items VALUES (1)")
		d.load(64, "orders.csv", "e", "--mode", "replace").Says("items_id_fkey")
	})
}

func TestPrivileges(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	d.load(0, "orders.csv", "a")
	d.user = d.schema
	d.sql(fmt.Sprintf(`CREATE USER %[1]s PASSWORD '%s'; GRANT USAGE ON SCHEMA %[1]s TO %[1]s; GRANT INSERT ON orders TO %[1]s;
		GRANT SELECT, INSERT, UPDATE ON clinkctl_metadata, clinkctl_commits TO %[1]s; TRUNCATE orders`, d.user, password))
	d.load(0, "orders.csv", "b", "--mode", "append")
	d.load(64, "orders.csv", "c", "--mode", "replace").Says("permission denied")
	d.sql("GRANT DELETE ON orders TO " + d.user)
	d.load(0, "orders.csv", "c", "--mode", "replace")
	d.assertRows(6)
	d.assert("SELECT count(*) FROM clinkctl_metadata WHERE position('"+password+"' IN data) > 0", "0")
}

func TestPgBouncer(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	d.proxy = tcpproxy.Start(t, "127.0.0.1:0", service(t, "PGBOUNCER"))
	for _, mode := range []string{"on", "off"} {
		d.load(0, "orders.csv", mode, "--mode", "replace", "--set", "sinks.0.postgres.two_phase="+mode)
		d.assertRows(6)
	}
}

func TestFromDatabase(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", `CREATE TABLE want AS SELECT i id, (i - 500) / 7.0 ^ (i % 30 - 9) n, sin(i) f, now() t, md5(i::text)::bytea b FROM generate_series(1, 1000) i;
		CREATE TABLE orders (LIKE want)`)
	d.load(0, d.url(), "a", "--from-table", d.schema+".want")
	d.assertRows(1000)
	d.assert("TABLE want EXCEPT TABLE orders", "")
}
