//go:build integration

package upserts

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// countLoads returns the number of LOAD DATA statements that the jobs of d send.
func countLoads(d *database) *atomic.Int32 {
	var loads atomic.Int32
	d.to = d.url(d.proxy.Addr)
	d.proxy.Intercept(func(request []byte) tcpproxy.Action {
		loads.Add(int32(bytes.Count(request, []byte("LOAD DATA LOCAL"))))
		return tcpproxy.Forward
	})
	return &loads
}

// numberedRows returns a CSV text with the column id, and copies of some rows after their numbers.
func numberedRows(header string, count int, rows ...string) string {
	var text strings.Builder
	text.WriteString("id," + header + "\n")
	for i := range count {
		fmt.Fprintf(&text, "%d,%s\n", i+1, rows[i%len(rows)])
	}
	return text.String()
}

func TestLoadDataStoresWhatInsertDoes(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE inserted (id int PRIMARY KEY, u bigint unsigned, n decimal(40,5), x double, d date, c time(3), at datetime(6),
			s varchar(20), l char(4) CHARACTER SET latin1, e enum('2', '1', 'NULL'), m set('a', 'b'), other int DEFAULT 7) CHARACTER SET utf8mb4;
		CREATE TABLE loaded LIKE inserted; CREATE TABLE disabled LIKE inserted`)
	loads := countLoads(d)
	isMariaDB := strings.Contains(d.sql("SELECT version()"), "MariaDB")
	csv := numberedRows("u,n,x,d,c,at,s,l,e,m", 300,
		"18446744073709551615,-1e30,5e-324,9999-12-31,-838:59:59,2026-11-30 01:02:03.000001,\"a\tb\r\n\\N\\\",é,1,\"b,a\"",
		`0,0.00001,0.30000000000000004,1000-01-01,00:00:00.5,2026-11-30,\N,\,NULL,""`,
		",,,,,,,,,",
		`1,1,1,,,,"NULL 😀 ","",2,a`)
	dump := func(table string) string {
		return "SELECT id, u, n, x, d, c, at, hex(s), hex(l), e + 0, m + 0, other FROM " + table + " ORDER BY id"
	}

	d.exits(0, d.job("inserted", "", csv, d.batchRows(100))...)
	assertEqual(t, 0, loads.Load())

	d.exits(0, d.job("loaded", "", csv)...)
	assertEqual(t, isMariaDB, loads.Load() == 1)
	d.assert(dump("loaded"), d.sql(dump("inserted")))

	before := d.sql("SELECT @@local_infile")
	d.sql("SET GLOBAL local_infile = 0") // other tests get the same results either way
	defer d.sql("SET GLOBAL local_infile = " + before)
	d.exits(0, d.job("disabled", "", csv)...)
	d.assert(dump("disabled"), d.sql(dump("inserted")))
}

// LOAD DATA LOCAL would skip or change each of these rows, and only warn.
func TestLoadDataLosesNoRow(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1);
		CREATE TABLE t (id int PRIMARY KEY, v int CHECK (v > 0), parent int, FOREIGN KEY (parent) REFERENCES parent (id));
		INSERT INTO t VALUES (0, 1, 1)`)
	good := numberedRows("v,parent", 9000, "1,1")

	for _, bad := range []string{"7,1,1", "9001,0,1", "9001,1,2"} {
		d.exits(65, d.job("t", "", good+bad+"\n", "--mode=replace")...).Says("in.csv:9002")
		d.assert("SELECT count(*) FROM t", "1")
	}

	d.exits(0, d.job("t", "", good, "--mode=replace")...)
	d.assert("SELECT count(*), min(id) FROM t", "9000|1")
}
