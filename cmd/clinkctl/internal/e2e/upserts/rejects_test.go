//go:build integration

package upserts

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestPostgresRejectsUnfitValues(t *testing.T) { rejectsUnfitValues(t, postgres) }
func TestMySQLRejectsUnfitValues(t *testing.T)    { rejectsUnfitValues(t, mysql) }

func rejectsUnfitValues(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, v varchar(2) NOT NULL, l json)")
	d.exits(0, d.rejecting("id,v,l\n1,skip,[1]\n2,long,[2]\nx,a,[]\n,a,[]\n3,,[3]\n4,ok,[4]\n",
		"--columns=id:int32,v:string,l:list<int32>", "--where=v IS NULL OR v <> 'skip'", keepTypes)...)
	d.exits(65, d.rejecting("id,v,__row_kind\n4,ok,update_before\n5,long,\n4,long,update_after\n", keepTypes)...).Says("in.csv:4: column v", "cannot be rejected")
	d.exits(65, d.rejecting("id\n5\n", keepTypes)...).Says(`lacks column "v"`)
	d.assertRejected("3 4 5 6")
	d.assert("SELECT concat(id, v, l) FROM t", "4ok[4]")
}

func TestPostgresRejectsAgainInReplays(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, a inet, CONSTRAINT stop CHECK (id < 5))")
	args := d.rejecting("id,a\n1,x\n2,::1\n3,x\n4,y\n5,::2\n", d.batchRows(1), "--staging", d.Path("spool"))
	d.exits(4, args...).Says("in.csv:6:")
	if err := os.Rename(d.Path("spool"), d.Path("lost")); err != nil {
		t.Fatal(err)
	}
	d.sql("ALTER TABLE t DROP CONSTRAINT stop")
	d.exits(0, args...)
	d.assertRejected("2 4 5")
	d.assert("SELECT * FROM t ORDER BY id", "2|::1\n5|::2")
	d.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q}\non_bad_row: reject\nrejects_to: %q\nsinks: [{to: 'env:TARGET', table: %s.t, mode: upsert, primary_key: id}]",
		d.Path("in.csv"), d.Path("bad"), d.schema))
	d.Verify(d.Path("job.yaml"), "--source")
}

func TestPostgresHstore(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE EXTENSION IF NOT EXISTS hstore SCHEMA public; CREATE TABLE t (id int PRIMARY KEY, m public.hstore)")
	for _, key := range []string{"", "id"} {
		d.sql("DELETE FROM t")
		d.exits(65, d.job("t", key, "id,m\n1,x\n")...).Says("in.csv:2: column m")
		d.exits(0, d.job("t", key, "id,m\n1,{}\n"+`2,"{""a"":null,""b"":""x=>\""y""}"`+"\n", "--columns=id:int32,m:map<string,string>")...)
		d.assert("SELECT string_agg(m::text, ';' ORDER BY id) FROM t", `;"a"=>NULL, "b"=>"x=>\"y"`)
	}
}

func TestPostgresKeepsTextDespiteRejectsAndFilters(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, j jsonb, n numeric)")
	const csv = "id,j,n\n1,null,1.5\n2,,2.25\n3,{},\"\"\n"
	for _, key := range []string{"", "id"} {
		for _, flags := range [][]string{{"--where=id > 0"}, {"--on-bad-row=reject", "--rejects-to", d.Path("bad")}} {
			d.sql("DELETE FROM t")
			d.exits(0, d.job("t", key, csv+strings.Repeat("4,{,1\n5,1,x\n", len(flags)/2), flags...)...)
			d.assert("SELECT * FROM t ORDER BY id", "1|null|1.5\n2||2.25\n3|{}|")
		}
	}
	d.assertRejected("5 6 5 6")
}
