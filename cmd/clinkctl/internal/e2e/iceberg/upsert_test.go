//go:build integration && !slim

package iceberg

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const upsertSnapshots = `sum(s.summary["clinkctl.mode"] == "upsert" for s in t.snapshots())`

// newUpsertFixture is a job that upserts by id into a table of a format version.
func newUpsertFixture(t *testing.T, kind string, version int) *fixture {
	f := newFixture(t, kind)
	f.flags = append(f.flags, "--name", "changes", "--mode", "upsert", "--primary-key", "id",
		"--set", fmt.Sprintf("sinks.0.iceberg.properties=[format-version=%d]", version))
	return f
}

// batch returns the flags that export a CSV file under a key.
func (f *fixture) batch(key, csv string, flags ...string) []string {
	f.WriteFile(key+".csv", csv)
	return append([]string{"--from", f.Path(key + ".csv"), "--key", key}, flags...)
}

func (f *fixture) dataFiles(pattern string) []string {
	names, err := filepath.Glob(f.localPath("data/" + pattern))
	check(f.T, err)
	return names
}

func (f *fixture) mentions(r harness.Result, want string) {
	f.T.Helper()
	if !strings.Contains(r.Out+r.Err, want) {
		f.T.Errorf("the output lacks %q:\n%s%s", want, r.Out, r.Err)
	}
}

// runUntilCommit leaves a run decided, with its files in the data directory.
func (f *fixture) runUntilCommit(flags ...string) {
	f.T.Helper()
	f.onCommit(func(w http.ResponseWriter, _ func() int) { w.WriteHeader(http.StatusServiceUnavailable) })
	f.run(3, flags...)
}

func TestUpsertThenReplace(t *testing.T) {
	for version := 2; version <= 3; version++ {
		f := newUpsertFixture(t, "sqlite", version)
		f.run(0, f.batch("a", "id,name\n1,x\n2,x\n3,y\n4,y\n1,y\n5,x\n6,y\n", "--partition-by", "name")...)
		f.run(0, f.batch("b", "__row_kind,id,name\ndelete,2,\ndelete,9,\n")...)
		f.run(0, f.batch("empty", "id,name\n")...)
		f.mentions(f.run(0, f.batch("c", "id,name\n7,x\n7,x\n3,x\n8,y\n", "--commit", "checkpoint", "--verbose")...), "3 upserts")
		f.expectRows("1,y 3,x 4,y 5,x 6,y 7,x 8,y")
		f.expect("t.schema().identifier_field_names(), "+upsertSnapshots, "{'id'} 4")
		if left := f.dataFiles("*.keys"); left != nil {
			t.Errorf("key files remain: %v", left)
		}

		f.flags = []string{"--mode", "replace"}
		f.mentions(f.run(0, f.batch("d", "id,name\n2,x\n", "--replace-where", "name = x")...), "replaced 3 rows")
		f.expectRows("1,y 2,x 4,y 6,y 8,y")
		f.mentions(f.run(0, f.batch("e", "id,name\n3,y\n")...), "replaced 5 rows")
		f.expectRows("3,y")
		f.expect(`t.current_snapshot().summary["total-delete-files"]`, "0")
	}
}

// Each type is a part of the key, and most are also a partition, which a delete file must repeat.
func TestUpsertKeyTypes(t *testing.T) {
	const header = "id,b,d,ts,m,u,s,tm,tz,bin,n\n"
	const columns = "id:int32,b:bool,d:date,ts:timestamp,m:decimal(9,2),u:uuid,s:string,tm:time,tz:timestamptz,bin:binary,n:int32"
	row := func(id, n int) string {
		return fmt.Sprintf("%d,true,1969-01-02,2020-01-02 03:04:05,-1.50,f47ac10b-58cc-4372-a567-0e02b2c3d479,%s,02:00:00,2020-01-02T03:04:05Z,/w==,%d\n", id, strings.Repeat("é", 70), n)
	}
	for version := 2; version <= 3; version++ {
		f := newUpsertFixture(t, "sqlite", version)
		f.flags = append(f.flags, "--primary-key", "s,id,b,d,ts,m,u,tm,tz,bin", "--partition-by", "b,d,day(ts),ts,m,u,truncate(1,s)",
			"--columns", columns)
		f.run(0, f.batch("a", header+row(-300, 1)+row(2, 2)+row(300, 3))...)
		f.run(0, f.batch("b", header+row(-300, 4)+row(-300, 5))...)
		if version == 2 { // pyiceberg cannot write version 3
			f.python(`t.update_schema().update_column("id", types.LongType()).commit()`)
		}
		f.run(0, f.batch("c", header+row(300, 6))...)
		f.expect(`[sorted(rows["n"].to_pylist()) for rows in (t.scan().to_arrow(), duckdb_rows(t))]`, "[[2, 5, 6], [2, 5, 6]]")

		changes := "delete," + row(-300, 5) + "delete," + row(300, 6) + "update_before," + row(2, 2) + "update_after," + row(3, 7)
		f.flags[len(f.flags)-1] = "__row_kind:string," + columns
		f.run(0, f.batch("d", "__row_kind,"+header+changes)...)
		f.expect(`t.scan().to_arrow()["n"].to_pylist()`, "[7]")
	}
}

func TestUpsertRefusals(t *testing.T) {
	const rows = "id,name\n1,x\n"
	f := newUpsertFixture(t, "sqlite", 1)
	f.mentions(f.run(64, f.batch("a", rows)...), "format-version")
	f = newUpsertFixture(t, "sqlite", 2)
	f.mentions(f.run(64, f.batch("a", rows, "--columns", "id:float64,name:string")...), "floating-point")
	f.mentions(f.run(64, f.batch("a", rows, "--delete-missing")...), "replace")
	f.mentions(f.run(64, f.batch("a", rows, "--version-column", "name")...), "cannot compare versions")
	f.mentions(f.run(64, f.batch("a", rows, "--primary-key", "other")...), "not exported")
	f.expect("t", "None")
	f.run(0, f.batch("a", rows)...)
	f.mentions(f.run(64, f.batch("b", "id\n1\n", "--name", "narrow", "--columns", "id:int64")...), `lacks column "name"`)
	f.run(0, f.batch("second", "id,name\n2,x\n")...)
	f.mentions(f.run(65, f.batch("keys", "__row_kind,id\ninsert,1\n", "--name", "keys")...), `lacks column "name"`)
	f.run(0, f.batch("keys", "__row_kind,id\ndelete,2\n", "--name", "keys")...)
	for i, bad := range []string{"delete,,", "insert,,x", "truncate,1,x"} {
		f.mentions(f.run(65, f.batch(fmt.Sprint("bad", i), "__row_kind,id,name\ndelete,1,\n"+bad+"\n")...), ".csv:3:")
	}
	f.python(`t.transaction().set_properties({"write.merge.mode": "copy-on-write"}).commit_transaction()`)
	f.mentions(f.run(64, f.batch("c", rows)...), "merge-on-read")
	f.expectRows("1,x")
}

func TestUpsertRejectsBadRows(t *testing.T) {
	f := newUpsertFixture(t, "sqlite", 2)
	f.python(`catalog.create_namespace("shop")
catalog.create_table(name, pa.schema([("id", pa.int64()), pa.field("name", pa.string(), False)]), "` + f.Path("lake/t") + `")`)
	f.mentions(f.run(65, f.batch("a", "__row_kind,id,name\ndelete,1,\ninsert,2,\n")...), ".csv:3:")
	f.run(0, f.batch("a", "__row_kind,id,name\ninsert,4,x\ndelete,4,\ninsert,5,\ninsert,1,x\ndelete,,\ninsert,,x\ninsert,3,x\n",
		"--on-bad-row", "reject", "--rejects-to", f.Path("rejects"), "--max-rejects", "3")...)
	f.expectRows("1,x 3,x")
}

func TestUpsertLosesRaceWithRewrite(t *testing.T) {
	f := newUpsertFixture(t, "rest", 2)
	f.run(0)
	f.onCommit(func(w http.ResponseWriter, send func() int) {
		f.python(`t.overwrite(t.scan().to_arrow().sort_by([("id", "descending")]))`)
		w.WriteHeader(send())
	})
	f.run(0, f.batch("a", "__row_kind,id,name\ndelete,0,\ninsert,4,x\n")...)
	f.expect(ids, "[1, 2, 3, 4, 5]")
}

func TestUpsertRebuildsKeyFile(t *testing.T) {
	for _, lose := range []func(string) error{os.Remove, func(name string) error { return os.Truncate(name, 7) }} {
		f := newUpsertFixture(t, "rest", 2)
		f.run(0)
		flags := f.batch("a", "__row_kind,id,name\ndelete,0,\ninsert,4,x\n")
		f.runUntilCommit(flags...)
		check(t, lose(f.dataFiles("*.keys")[0]))
		f.run(0, flags...)
		f.expect(ids, "[1, 2, 3, 4, 5]")
	}
}

func TestLateUpsert(t *testing.T) {
	for queue, want := range map[bool]string{false: "1,x", true: "1,late"} {
		f := newUpsertFixture(t, "rest", 2)
		flags := f.batch("a", "id,name\n1,late\n", fmt.Sprint("--queue=", queue))
		f.runUntilCommit(flags...)
		f.run(0, f.other(1, "--name", "other")...)
		if queue {
			f.run(0, flags...)
		} else {
			f.mentions(f.run(4, flags...), "superseded")
		}
		f.expectRows(want)
	}
}
