//go:build integration

package upserts

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func newSQLServer(t *testing.T, at target, schema, use string, client ...string) sqlServer {
	s := sqlServer{at, schema, nil}
	prefix := ""
	s.sql = func(statements string) string {
		t.Helper()
		var stderr strings.Builder
		cmd := exec.Command(client[0], slices.Concat(client[1:], []string{prefix + statements})...)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v: %s", statements, err, &stderr)
		}
		return strings.ReplaceAll(strings.TrimSuffix(string(out), "\n"), "\t", "|")
	}
	s.sql("CREATE SCHEMA " + schema)
	prefix = use + schema + ";"
	s.names = [2]string{schema + ".t", map[string]string{"postgres": schema + `."t"`, "mysql": "t"}[s.backend]}
	s.describeTable(t)
	return s
}

// sqlSuite runs the tests that PostgreSQL and MySQL share. caseless creates t (k, v) with a key that
// ignores case and accents.
func sqlSuite(t *testing.T, server func(*testing.T) sqlServer, caseless string) {
	t.Parallel()
	suite(t, func(t *testing.T) target { return server(t).target })
	t.Run("Recreated", func(t *testing.T) { emptiedSuite(t, server, "append") }) // each server appends in its own way
	t.Run("Violations", func(t *testing.T) {
		t.Parallel()
		violationSuite(t, server)
	})
	t.Run("Collation", func(t *testing.T) {
		d := newDatabase(t, server, caseless)
		d.exits(0, d.job("t", "k", "k,v,__row_kind\na,1,\nA,2,\ná,3,\nA,4,\nb,5,\nB,,delete\nC,,delete\nc,6,\nd,7,\n")...)
		d.assert("SELECT k, v FROM t ORDER BY v", "A|4\nc|6\nd|7")
		d.exits(0, d.job("t", "k", "k\na\nC\n", "--delete-missing")...).Prints("deleted 1 row")
		d.assert("SELECT k, v FROM t ORDER BY v", "a|4\nC|6")
	})
	t.Run("TypedKeys", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (n decimal(30,2), at timestamp(3), f float4, c char(3), v int, PRIMARY KEY (n, at, f, c))")
		const a, b = "10000000000000000000001.5,2026-01-02 03:04:05.1Z,0.1,x", "10000000000000000000002.5,2026-01-02 03:04:05.1Z,0.1,x"
		d.exits(0, d.job("t", "n,at,f,c", "n,at,f,c,v\n"+a+",1\n"+b+",2\n10000000000000000000001.50,2026-01-02T03:04:05.100Z,1e-1,x ,3\n")...)
		d.assert("SELECT v FROM t ORDER BY v", "2\n3")
		d.exits(0, d.job("t", "n,at,f,c", "n,at,f,c\n"+a+"\n", "--delete-missing")...)
		d.assert("SELECT v FROM t", "3")
	})
	t.Run("Cascades", func(t *testing.T) {
		d := newDatabase(t, server, `CREATE TABLE t (id int PRIMARY KEY, parent int, kept int, FOREIGN KEY (parent) REFERENCES t (id) ON DELETE CASCADE);
			INSERT INTO t VALUES (1, NULL, 1), (2, 1, 2), (3, 2, 3)`)
		d.exits(0, d.job("t", "id", "id,__row_kind\n1,update_before\n1,update_after\n", d.batchRows(1), "--checkpoint-rows=1")...)
		d.exits(0, d.job("t", "id", "id,parent,__row_kind\n3,1,\n2,,delete\n")...)
		d.assert("SELECT kept FROM t ORDER BY id", "1\n3")
	})
	t.Run("BadValues", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id smallint PRIMARY KEY, s varchar(2) NOT NULL, n decimal(4,1), d date, j json)")
		for row, column := range map[string]string{"40000,a,,,": "id", "2,abc,,,": "s", "2,,,,": "s", "2,a,1.25,,": "n", "2,a,1000,,": "n", "2,a,,2026-02-30,": "d", "2,a,,,{": "j"} {
			d.exits(65, d.job("t", "id", "id,s,n,d,j\n1,éé,1,2026-01-01,{}\n"+row+"\n", keepTypes)...).Says("in.csv:3: column " + column)
		}
		d.exits(65, d.job("t", "id", "id,n\n1,2\n")...).Says(`lacks column "s"`)
		d.exits(64, d.job("t", "s", "id,s\n1,a\n")...).Says("no unique index")
		d.exits(64, d.job("t", "x,y", "id,s\n1,a\n")...).Says(`"x" is not exported`, `"y" is not exported`)
		d.exits(64, d.job("t", "id", "id,__row_kind\n1,delete\n", "--columns=id:int64")...).Says("deletes would become upserts")
		d.assert("SELECT count(*) FROM t", "0")
	})
	t.Run("DoctorAndVerifyFindProblems", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (region varchar(9), id int, name text)")
		d.snapshot("a", 1, 5)
		job := []string{d.jobFile("a")[0], "--set=sinks.0.delete_missing=true"}
		d.exits(4, "doctor", job[0]).Prints("no unique index")
		d.assert("SELECT table_name FROM information_schema.tables WHERE table_schema = '"+d.schema+"'", "t")
		d.sql("ALTER TABLE t ADD PRIMARY KEY (id, region)")
		d.exits(0, "run", job[0], job[1])
		d.sql("UPDATE t SET name = 'A' WHERE id = 1; UPDATE t SET id = 9 WHERE id = 2")
		d.exits(4, "verify", job[0], job[1], "--source").Prints(`"1" has other values`, `"2" is missing`, `"9" should have been deleted`)
		if d.backend == "postgres" {
			d.sql("DELETE FROM clinkctl_commits")
		}
		d.sql("DELETE FROM clinkctl_metadata WHERE name LIKE 'receipt/%'")
		d.exits(4, "verify", job[0])
	})
	t.Run("QuotedNames", func(t *testing.T) {
		d := newDatabase(t, server, "SELECT 1")
		const header = "a`?;,\"b\"\"%s $1\",select\n"
		d.exits(0, d.job("t", "a`?;", header+"1,x,y\n2,x,y\n", "--create-table")...)
		d.exits(0, d.job("t", "a`?;", header+"2,?,$1\n", "--delete-missing")...)
		d.assert("SELECT * FROM t", "2|?|$1")
	})
}

// checkTLS upserts with a URL that ends in the parameter for the CA file.
func (d *database) checkTLS(url, directory string) {
	d.to = url + directory + "/other.pem"
	d.exits(1, d.job("t", "id", "id\n1\n")...).Says("certificate")
	d.to = url + directory + "/ca.pem"
	d.exits(0, d.job("t", "id", "id\n2\n")...)
	d.to = strings.Replace(d.to, password, "wrong", 1)
	d.exits(64, d.job("t", "id", "id\n3\n")...)
	d.assert("SELECT id FROM t", "2")
}

// verifySource reads back the rows of the last job. source has more keys for the job file.
func (d *database) verifySource(table, source string) {
	d.T.Helper()
	d.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q, %s}\nsinks: [{to: 'env:TARGET', table: %s.%s, mode: upsert, primary_key: id}]",
		d.Path("in.csv"), source, d.schema, table))
	d.Verify(d.Path("job.yaml"), "--source")
}

// allTypes is a source for --create-table.
const (
	allColumns = "id:uint64,b:bool,f:float32,g:float64,n:decimal(38,2),d:date,t:time,ts:timestamp,tz:timestamptz,u:uuid,j:json,l:list<int32>,s:string,bin:binary"
	allTypes   = "id,b,f,g,n,d,t,ts,tz,u,j,l,s,bin\n18446744073709551615,true,0.1,1e300,-1.5,2026-01-02,03:04:05.000006,2026-01-02 03:04:05.000006," +
		"2050-01-02T03:04:05.000006+01:00,00000000-0000-0000-0000-00000000000a,[1],[2],\"\",/wA=\n1,,,,,,,,,,,,,\n"
)
