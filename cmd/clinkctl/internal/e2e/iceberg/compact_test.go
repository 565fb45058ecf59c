//go:build integration && !slim

package iceberg

import (
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	noHistory = "sinks.0.iceberg.properties=[history.expire.max-snapshot-age-ms=0,write.metadata.previous-versions-max=2]"
	tenIDs    = "[0, 1, 2, 3, 4, 5, 6, 7, 8, 9]"
	shape     = ids + ", len(t.scan().plan_files()), len(t.snapshots())"
)

// newFragmented returns a table of ten files in one snapshot.
func newFragmented(t *testing.T, kind string) *fixture {
	f := newFixture(t, kind)
	f.WriteFile("orders.csv", "id,name\n"+strings.Join(strings.Split("0123456789", ""), ",x\n")+",x\n")
	f.flags = append(f.flags, "--name", "job", "--checkpoint-rows", "1", "--partition-by", "name", "--set", noHistory)
	f.run(0)
	return f
}

// gcCommand maintains the table for a job that needs no history.
func (f *fixture) gcCommand(flags ...string) []string {
	f.WriteFile("hasty.yaml", fmt.Sprintf("name: job\nmax_run: 1ns\nmax_downtime: 1ns\nsource: {path: %q}\nsinks: [{to: %q, table: %s, %s}]\n",
		f.Path("orders.csv"), f.to, f.name, f.sink))
	return append([]string{"gc", f.Path("hasty.yaml"), "--maintain"}, flags...)
}

func (f *fixture) maintain() harness.Result {
	f.T.Helper()
	return f.call(0, f.gcCommand("--yes")...)
}

// expectNoStrays checks that the stored files and intents are exactly what the snapshots use.
func (f *fixture) expectNoStrays() {
	f.T.Helper()
	if got := f.python(`
from pyarrow.fs import FileSelector
scheme, host, path = t.io.parse_location(t.location())
found = [f for f in t.io.fs_by_scheme(scheme, host).get_file_info(FileSelector(path, recursive=True)) if f.is_file]
stored = {f.base_name for f in found if not f.base_name.startswith("tmp-") and any(s in f.base_name for s in (".parquet", ".avro", ".puffin", "maintenance-", "sub0-"))}
manifests = [m for s in t.snapshots() for m in s.manifests(t.io)]
used = [s.manifest_list for s in t.snapshots()] + [m.manifest_path for m in manifests] + [e.data_file.file_path for m in manifests for e in m.fetch_manifest_entry(t.io)]
print(*stored ^ {p.split("/")[-1] for p in used})`); got != "" {
		f.T.Fatalf("stray or missing files: %s", got)
	}
}

func TestGCMaintains(t *testing.T) {
	t.Parallel()
	eachCatalog(t, func(t *testing.T, kind string) {
		f := newFragmented(t, kind)
		f.call(0, "gc", "job", "--yes")
		version := f.python("print(t.metadata_location)")
		f.call(0, f.gcCommand()...).Prints("would compact 10 files")
		f.expect("t.metadata_location, "+operations, version+" append")

		f.call(0, "gc", "job", "--maintain", "--yes").Prints("Compacted 10 files")
		f.call(0, "gc", "job", "--maintain", "--yes") // max_downtime outweighs the table's limit
		f.call(0, f.gcCommand()...).Prints("1 of 2")
		f.expect(shape, tenIDs+" 1 2")
		f.expectNoStrays()
		f.maintain()
		f.expectNoStrays()

		f.call(0, "verify", "job")
		f.call(0, "status", "job")
		f.run(0, "--state", f.Path("lost"))
		f.expect(shape+", check_files(t)", tenIDs+" 1 1 1")
		check(t, os.Rename(f.Path("orders.csv"), f.Path("next.csv")))
		if log := f.run(0, "--key", "next", "--from", f.Path("next.csv"), "--mode", "append", "--set", "sinks.0.iceberg.maintain=true").Err; strings.Contains(strings.ToLower(log), "warn") {
			t.Errorf("the next run warns: %s", log)
		}
		f.expect(operations, "replace append replace")
	})
}

func TestMaintenanceWarnsIfItCannotDelete(t *testing.T) {
	t.Parallel()
	f := newFragmented(t, "sqlite")
	f.python(`t.transaction().set_properties({"gc.enabled": "false"}).commit_transaction()`)
	f.run(0, "--key", "next", "--mode", "append", "--set", "sinks.0.iceberg.maintain=true").Says("a compaction is due, but the table has gc.enabled=false")
	f.expect("len(t.snapshots())", "2")
}

func TestGCMaintainsManyTables(t *testing.T) {
	t.Parallel()
	s := newShop(t, "sqlite")
	for key := range 10 {
		s.run(0, "--key", strconv.Itoa(key))
	}
	job := s.StateOf(s.RunDirs()[0]).Begun.Job
	if out := s.call(0, "gc", job, "--maintain", "--yes").Out; strings.Count(out, "10 data") != 2 {
		t.Errorf("want two compactions:\n%s", out)
	}
	s.holds("a_x2Eb_x20c=[7, 7, 7, 7, 7, 7, 7, 7, 7, 7] empty=[] orders=[1, 1, 1, 1, 1, 1, 1, 1, 1, 1]")
	s.call(0, "verify", job)
}

func TestCompactionKeepsEveryType(t *testing.T) {
	t.Parallel()
	columns := "id:int64!"
	a := `{"id":0`
	b := `{"id":1`
	var partitions []string
	for i, c := range typeCases {
		name := fmt.Sprint("c", i)
		columns += "," + name + ":" + c.source
		a = fmt.Sprintf("%s,%q:%s", a, name, c.a)
		b = fmt.Sprintf("%s,%q:%s", b, name, c.b)
		if strings.Contains(" bool date time timestamptz string binary uuid decimal(38,10) ", " "+c.source+" ") {
			partitions = append(partitions, name)
		}
	}
	f := newFixture(t, "sqlite")
	f.WriteFile("rows.ndjson", strings.Repeat(a+"}\n"+b+"}\n"+`{"id":2}`+"\n", 10))
	f.run(0, "--name", "job", "--from", f.Path("rows.ndjson"), "--columns", columns, "--partition-by", strings.Join(partitions, ","))
	f.python(`t.update_schema().rename_column("id", "n.1").commit()`)
	f.python(`t.update_schema().add_column("id", types.StringType()).commit()`)
	const rows = `sorted(map(repr, t.scan().to_arrow().to_pylist()))`
	before := f.python("print(" + rows + ")")
	f.maintain()
	f.expect(rows+", check_files(t)", before+" 3")
}

// Files that are not rewritten keep their partitions in the merged manifest.
func TestCompactionAfterEvolution(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "sqlite")
	f.WriteFile("orders.csv", "id,n,x,day\n"+strings.Repeat("1,1,0.5,2026-01-01\n2,1,0.5,2026-01-01\n", 5)+"3,2,1.5,2026-01-02\n")
	f.run(0, "--name", "job", "--columns", "id:int32,n:int32,x:float32,day:date", "--partition-by", "n,day(day)", "--checkpoint-rows", "1")
	f.python(`t.update_schema().update_column("n", types.LongType()).update_column("x", types.DoubleType()).move_first("x").commit()`)
	f.python(`t.update_spec().add_identity("id").commit()`)
	f.maintain()
	f.expect(`len(t.scan().plan_files()), [t.scan(q).to_arrow()["x"].to_pylist() for q in ("id = 2", "n = 2", "day = '2026-01-02'")]`,
		"3 [[0.5, 0.5, 0.5, 0.5, 0.5], [1.5], [1.5]]")
}

func TestCompactionLosesRace(t *testing.T) {
	t.Parallel()
	f := newFragmented(t, "rest")
	f.onCommit(func(w http.ResponseWriter, send func() int) {
		f.python(`t.delete("id < 8")`)
		w.WriteHeader(send())
	})
	f.maintain().Says("another writer changed the table")
	f.expect(ids, "[8, 9]")
	f.expectNoStrays()
	f.maintain()
	f.expect(shape, "[8, 9] 2 1")
	f.expectNoStrays()
}

// The files of an unanswered commit must stay for as long as the catalog may accept it.
func TestCompactionArrivesLate(t *testing.T) {
	t.Parallel()
	f := newFragmented(t, "rest")
	late := make(chan func() int, 2)
	for range 2 {
		f.onCommit(func(w http.ResponseWriter, send func() int) {
			late <- send
			w.WriteHeader(http.StatusGatewayTimeout)
		})
		f.call(1, f.gcCommand("--yes")...)
	}
	if code := (<-late)(); code != http.StatusOK {
		t.Fatalf("the late commit got status %d", code)
	}
	f.maintain().Prints("interrupted maintenance")
	f.expect(shape, tenIDs+" 1 1")
	f.expectNoStrays()
}

// TestKilledMaintenance kills gc at steps that are spread over a compaction and an expiry.
func TestKilledMaintenance(t *testing.T) {
	t.Parallel()
	eachCatalog(t, func(t *testing.T, kind string) {
		steps := 0
		for round := 0; round <= *kills; round++ {
			f := newFragmented(t, kind)
			f.run(0, "--mode", "replace", "--key", "second")
			f.Env["KILL_AT"] = strconv.Itoa(steps * round / (*kills + 1))
			r := f.Wait(f.Start("clinkctl-killed", f.gcCommand("--yes")...))
			if round == 0 {
				steps, _ = strconv.Atoi(f.exits(0, r).Out)
			} else if r.Code != -1 { // the number of steps varies a little
				f.exits(0, r)
			}
			f.expect(ids, tenIDs)
			f.maintain()
			f.expect(ids, tenIDs)
			f.expectNoStrays()
			f.call(0, "verify", "job")
		}
	})
}
