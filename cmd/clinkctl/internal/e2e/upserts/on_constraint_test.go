//go:build integration

package upserts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (d *database) sifting(key, csv string, flags ...string) []string {
	return d.job("t", key, csv, append(flags, "--on-constraint=reject", "--rejects-to", d.Path("bad"))...)
}

func TestPostgresRejectsViolations(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, v int CONSTRAINT positive CHECK (v > 0), pad text)")
	var csv strings.Builder
	csv.WriteString("id,v,pad\n0,-1,\n")
	for id := 1; id <= 3000; id++ { // several blocks
		fmt.Fprintf(&csv, "%d,1,%0300d\n", id, 0)
	}
	csv.WriteString("1,2,\n")
	d.exits(65, d.sifting("", csv.String(), "--max-rejects=1")...).Says("max-rejects is 1")
	d.exits(65, d.sifting("", "id,v\n1,-1\n2,x\n")...).Says("in.csv:3: column v")
	d.exits(0, d.sifting("", csv.String())...)
	d.assertRejected("2 3003")
	files, _ := filepath.Glob(d.Path("bad") + "/*.ndjson")
	if data, err := os.ReadFile(files[0]); err != nil || !strings.Contains(string(data), "positive") || !strings.Contains(string(data), `"raw":"0,-1,"`) {
		t.Errorf("the rejects are %s, %v", data, err)
	}
	d.verifyPrints("job", "refused 2 rows")

	d.clearRejects()
	d.exits(4, d.sifting("", "id,v\n1,-1\n2,x\n", "--mode=replace", "--on-bad-row=reject")...)
	d.assertRejected("2 3")
	d.assert("SELECT count(*), sum(v) FROM t", "3000|3000") // no row was left to replace them with

	d.exits(64, d.job("t", "", "id\n1\n", "--on-constraint=reject")...).Says("rejects-to")
	d.exits(64, d.sifting("id", "id\n1\n", "--delete-missing")...).Says("delete")
	d.exits(64, d.sifting("", "id\n1\n", "--set=sinks.1.to="+d.Path("copy/"))...).Says("single sink")
	d.exits(64, "run", "--from", d.Path("in.csv"), "--to", d.Path("out")+"/", "--on-constraint=reject", "--rejects-to", d.Path("bad")).Says("not supported")
}

func TestPostgresRejectsViolatingPairs(t *testing.T) { rejectsViolatingPairs(t, postgres) }
func TestMySQLRejectsViolatingPairs(t *testing.T)    { rejectsViolatingPairs(t, mysql) }

func rejectsViolatingPairs(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL, CHECK (v > 0)); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
	d.exits(65, d.sifting("id", "id,v,__row_kind\n1,,update_before\n9,9,insert\n1,-1,update_after\n")...).Says("in.csv:4", "cannot be rejected")
	d.exits(0, d.sifting("id", "id,v,__row_kind\n1,,update_before\n10,-1,update_after\n2,,delete\n4,-4,insert\n3,,update_before\n3,30,update_after\n",
		"--commit=checkpoint", "--checkpoint-rows=1")...)
	d.assertRejected("2 3 5")
	d.assert("SELECT * FROM t ORDER BY id", "1|1\n3|30")
	d.verifyPrints("job", "refused 3 rows")
}
