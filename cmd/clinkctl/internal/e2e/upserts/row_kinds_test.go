package upserts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// from returns job with another source.
func (d *database) from(path string, args []string) []string {
	args[slices.Index(args, "--from")+1] = d.Path(path)
	return args
}

func (d *database) writePart(name, csv string) {
	if err := os.MkdirAll(d.Path("parts"), 0o777); err != nil {
		d.T.Fatal(err)
	}
	d.WriteFile("parts/"+name+".csv", csv)
}

// verifyPrints checks that verify --source passes with a text in its report.
func (d *database) verifyPrints(job, text string) {
	d.T.Helper()
	if r := d.exits(0, "verify", job, "--source"); !strings.Contains(r.Out, text) {
		d.T.Errorf("verify does not print %q:\n%s", text, r.Out)
	}
}

func (d *database) rejecting(csv string, flags ...string) []string {
	return d.job("t", "id", csv, append(flags, "--on-bad-row=reject", "--rejects-to", d.Path("bad"))...)
}

// assertRejected checks the source lines in the reject files.
func (d *database) assertRejected(want string) {
	d.T.Helper()
	var lines []string
	files, _ := filepath.Glob(d.Path("bad") + "/*.ndjson")
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			d.T.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`"line":(\d+)`).FindAllSubmatch(data, -1) {
			lines = append(lines, string(m[1]))
		}
	}
	if got := strings.Join(lines, " "); got != want {
		d.T.Fatalf("rejected lines %q, want %q", got, want)
	}
}

func (d *database) clearRejects() {
	if err := os.RemoveAll(d.Path("bad")); err != nil {
		d.T.Fatal(err)
	}
}

func TestValidatesOnlyTheKeyOfADelete(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v int, region text)")
	const columns = "--columns=id:int32,v:int32,region:string,__row_kind:string"
	const csv = "id,v,region,__row_kind\n1,zz,,delete\n2,\"z\"\"\",eu,update_before\n20,2,eu,update_after\n3,zz,us,delete\n"
	d.WriteFile("in.ndjson", `{"v":{"a":"\n"},"id":1,"__row_kind":"delete"}
{"id":2,"v":"z\"","region":"eu","__row_kind":"update_before"}
{"id":20,"v":2,"region":"eu","__row_kind":"update_after"}
{"id":3,"v":1.5,"region":"us","__row_kind":"delete"}
`)
	d.WriteFile("in.csv", csv)
	d.exits(0, "run", "--from", d.Path("in.csv"), "--to", d.Path("in.parquet"), "--columns=id:int32,v:string,region:string,__row_kind:string")
	for _, c := range []struct {
		args []string
		want string
	}{
		{d.rejecting(csv), "20"},
		{d.job("t", "id", csv, columns), "20"},
		{d.job("t", "id", csv, "--where=region = 'eu'"), "3,20"},
		{d.job("t", "id", csv, "--where=coalesce(region, '') = 'eu'"), "3,20"},
		{d.job("t", "id", csv, "--select=id, CAST(v AS INT) AS v, __row_kind", "--type=v:string"), "20"},
		{d.from("in.ndjson", d.rejecting(csv, columns, "--where=region = 'eu'")), "3,20"},
		{d.from("in.parquet", d.job("t", "id", csv, "--set=source.columns=[{name: id, type: int32}, {name: v, type: int32, cast: exact}, {name: __row_kind, type: string}]")), "20"},
	} {
		d.sql("DELETE FROM t; INSERT INTO t (id) VALUES (1), (2), (3)")
		d.exits(0, c.args...)
		d.assert("SELECT string_agg(id, ',' ORDER BY id) FROM t", c.want)
	}
	d.assertRejected("")
	d.exits(65, d.job("t", "id", "id,v,region,__row_kind\n1,zz,,delete\n2,zz,,insert\n", columns)...).Says("in.csv:3: column v")
}

// Each old row has a note, which only an update keeps.
func TestRemovesPairsAlikeAtAnyBoundary(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v int, note text)")
	lines := []string{
		"1,1,update_before", "1,x,update_after", // both are rejected
		"2,2,update_before", "2,-2,update_after", // leaves the filtered set
		"13,-3,update_before", "13,3,update_after", // enters it
		"4,,update_before", "4,40,update_after",
		"5,5,update_before", "16,x,insert", "17,7,update_after", "5,50,update_after", // 5 and 17 are not a pair
		"6,,update_before",
	}
	const header = "id,v,__row_kind\n"
	for i, line := range lines {
		d.writePart(fmt.Sprintf("%02d", i), header+line+"\n")
	}
	for i, tuning := range [][]string{nil, {"--checkpoint-rows=1"}, {"--checkpoint-rows=3", "--commit=checkpoint"}, {"--subtasks=3", "--set=source.split_bytes=40"}, {"--subtasks=2"}} {
		d.sql("DELETE FROM t; INSERT INTO t SELECT value, value, 'old' FROM json_each('[1,2,4,5,6]')")
		d.clearRejects()
		job := fmt.Sprint("--name=job", i)
		args := d.rejecting(header+strings.Join(lines, "\n")+"\n", append(tuning, "--where=v > 0", "--columns=id:int32,v:int32,__row_kind:string")...)
		rejected := "2 3 11"
		args[1] = job
		if i == 4 {
			args, rejected = d.from("parts", args), "2 2 2"
		}
		d.exits(0, args...)
		d.assertRejected(rejected)
		d.assert("SELECT string_agg(concat_ws(' ', id, v, note), ',' ORDER BY id) FROM t", "1 1 old,4 40 old,5 50 old,13 3,17 7")
		d.verifyPrints(fmt.Sprint("job", i), "source rows")
	}
}

func TestRebuildsExtendedCheckpoints(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v int, CONSTRAINT stop CHECK (id < 2)); INSERT INTO t VALUES (1, 1)")
	args := d.rejecting("id,v,__row_kind\n0,0,insert\n0,0,delete\n1,1,update_before\n1,x,update_after\n2,1,update_before\n2,2,update_after\n3,3,insert\n",
		"--staging", d.Path("spool"), "--checkpoint-rows=1", d.batchRows(1))
	d.exits(4, args...)
	if err := os.Rename(d.Path("spool"), d.Path("lost")); err != nil {
		t.Fatal(err)
	}
	d.sql("ALTER TABLE t DROP CONSTRAINT stop")
	d.exits(0, args...).Says("rebuilding")
	d.assertRejected("4 5")
	d.assert("SELECT * FROM t ORDER BY id", "1|1\n2|2\n3|3")
}

func TestCommitsNoHalfOfAPair(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v text, note text); INSERT INTO t SELECT value, 'a', 'keep' FROM json_each('[1,2,3]')")
	const csv = "id,v,__row_kind\n1,,update_before\n1,b,update_after\n2,,update_before\n3,,update_before\n2,b,update_after\n3,b,update_after\n4,b,insert\n"
	for _, limit := range []string{"--checkpoint-rows=1", "--checkpoint-bytes=1"} {
		d.exits(0, d.job("t", "id", csv, "--commit=checkpoint", limit)...)
		d.assert("SELECT string_agg(concat(id, v, note), ' ' ORDER BY id) FROM t", "1bkeep 2bkeep 3bkeep 4b")
	}
}

func TestKeepsOrder(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	for _, key := range []string{"2026-01-05", "2026-01-01", "2026-01-02", "2026-01-06"} {
		for _, name := range []string{"part-9", "part-11"} {
			d.writePart(name, "id,v\n1,"+name+" of "+key+"\n")
		}
		args := d.from("parts", d.job("t", "id", "", "--state", d.Path(key))) // only the table remembers
		args[slices.Index(args, fmt.Sprint("--key=", d.loads))] = "--key=" + key

		if key < "2026-01-05" {
			d.exits(64, args...).Says("the later key 2026-01-05")
		} else {
			d.exits(0, args...)
		}
		d.assert("SELECT v FROM t", "part-11 of "+max(key, "2026-01-05"))
	}
}

func TestNeverRejectsHalfAnUpdate(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)")
	const before, columns = "__row_kind,id,v\nupdate_before,1,1\n", "--columns=__row_kind:string,id:int32,v:int64"
	const cast = "--select=__row_kind, id, CAST(v AS INT) AS v"
	for _, after := range []string{"update_after,1", "update_after,1,2,3", "update,1,2"} {
		d.exits(65, d.rejecting(before+after+"\n", columns, cast)...).Says("in.csv:3", "cannot be rejected")
	}
	d.exits(65, d.rejecting(before+"update_after,1,1\nupdate_before\nupdate_after,2,2\n", columns, cast)...).Says("in.csv:4", "cannot be rejected")
	const pair = "update_before,1,1\nupdate_after,"
	d.exits(0, d.rejecting(before+"UPDATE_AFTER,1,2\n"+pair+",2\n"+pair+"1,x\n"+pair+"1,3000000000\nupdate_before,x,1\nupdate_after,2,2\n", columns, cast)...)
	d.assertRejected("2 3 4 5 6 7 8 9 10 11")
	d.assert("SELECT * FROM t", "1|1")
	d.exits(0, d.rejecting(before+"update_after,1,2\nupdate_after,2,x\ninsert,3,update_after\n", columns, cast)...)
	d.assertRejected("2 3 4 5 6 7 8 9 10 11 4 5")
	d.assert("SELECT * FROM t", "1|2")
}
