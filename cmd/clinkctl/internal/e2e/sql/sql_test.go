// Package sql tests SQL job files, filters and derived partitions through the command line.
package sql

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

var (
	kills = flag.Int("kills", 2, "exports to kill per kind of job")
	seed  = flag.Uint64("seed", 1, "seed of the kill points and random filters")
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

func TestScripts(t *testing.T) { runScripts(t, "testdata/pipeline") }

// runScripts adds the examples in configs/ and the command "show GLOB", which prints files.
func runScripts(t *testing.T, dir string) {
	harness.RunScripts(t, testscript.Params{Dir: dir,
		Setup: func(env *testscript.Env) error {
			env.Setenv("POSTGRES", os.Getenv("CLINKCTL_TEST_POSTGRES"))
			env.Setenv("PSQL", os.Getenv("CLINKCTL_TEST_POSTGRES_CLIENT"))
			return os.CopyFS(filepath.Join(env.WorkDir, "configs"), os.DirFS("../../../../../configs"))
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"show": func(ts *testscript.TestScript, _ bool, args []string) {
			fmt.Fprint(ts.Stdout(), readAll(ts.MkAbs(args[0])))
		}},
	})
}

// readAll concatenates the files that match a glob, or their errors.
func readAll(glob string) (text string) {
	names, _ := filepath.Glob(glob)
	for _, name := range names {
		data, err := os.ReadFile(name)
		text += string(data)
		if err != nil {
			text += err.Error()
		}
	}
	return text
}

func call(w *harness.Workspace, args ...string) harness.Result {
	return w.Call(production.Wiring(), args...)
}

func TestKills(t *testing.T) {
	testKills(t, "SELECT id FROM orders WHERE name LIKE '%{key}-%' AND id NOT BETWEEN 50 AND 149", `"filtered": 380`, "run", "checkpoint")
}

// testKills kills a job with two sinks at random steps. After a retry, both must hold each row
// once. The query selects the IDs below 400 that end in 7, except 50 to 149 and those from 300.
func testKills(t *testing.T, query, report string, commits ...string) {
	t.Parallel()
	var want []string
	for id := 7; id < 300; id += 10 {
		if id < 50 || id > 149 {
			want = append(want, fmt.Sprintf(`{"id":%d}`, id))
		}
	}
	slices.Sort(want)
	random := rand.New(rand.NewPCG(*seed, 0))
	for i := range *kills {
		w := harness.NewWorkspace(t)
		w.WriteSource(400, 0, 16)
		w.WriteFile("job.sql", fmt.Sprintf(`
			CREATE TABLE orders (id BIGINT, name TEXT) WITH (connector='csv', path='%[1]s/orders.csv');
			CREATE TABLE a (id BIGINT) WITH (connector='ndjson', path='%[1]s/a/');
			CREATE TABLE b (id BIGINT) WITH (connector='ndjson', path='%[1]s/b/');
			INSERT INTO a %[2]s AND id < 300; INSERT INTO b %[2]s AND id < 300`, w.Dir, query))
		rows := "50"
		if len(commits) == 1 { // checkpoints count the rows of DuckDB's result
			rows = "5"
		}
		args := []string{"run", w.Path("job.sql"), "--key", "7", "--json", "--checkpoint-rows", rows, "--commit", commits[i%len(commits)]}
		fault := fmt.Sprintf("%s@%d=%s", []string{"prepare", "publish"}[i/2%2], 1+random.IntN(8), []string{"kill", "kill-after"}[random.IntN(2)])
		w.Env["FAULTS"], w.Env["TMPDIR"] = fault, w.Dir
		w.Wait(w.Start("clinkctl-faulty", args...)).Exits(-1, "")
		if out := w.Wait(w.Start("clinkctl", args...)).Exits(0, "").Out; !strings.Contains(out, report) {
			t.Errorf("seed %d, %s: the report lacks %s: %s", *seed, fault, report, out)
		}
		for _, sink := range []string{"a", "b"} {
			if got := slices.Sorted(strings.FieldsSeq(readAll(w.Path(sink + "/*.ndjson")))); !slices.Equal(got, want) {
				t.Fatalf("seed %d, %s: %s has %v, want %v", *seed, fault, sink, got, want)
			}
		}
		if left, _ := filepath.Glob(w.Path("clinkctl-query-*")); len(left) > 0 {
			t.Errorf("seed %d, %s: left behind %v", *seed, fault, left)
		}
	}
	t.Logf("seed %d: %d kills", *seed, *kills)
}

// Whole blocks are filtered out between those that are kept, while their buffers are being reused.
func TestSparseFilterWithAnyWorkers(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteSource(20_000, 0, 400)
	for _, workers := range []string{"1", "3"} {
		call(w, "run", "--from", w.Path("orders.csv"), "--columns", "id:int32,name:string", "--select", "id::TEXT, name",
			"--where", "id IN (1, 9000, 12000)", "--to", w.Path(workers), "--format", "parquet", "--workers", workers).Exits(0, "")
		call(w, "run", "--from", w.Path(workers+"/*.parquet"), "--to", w.Path(workers+"-back/all.csv")).Exits(0, "")
		if got := w.ReadFile(workers + "-back/all.csv"); got != harness.Header+w.Rows[1]+w.Rows[9000]+w.Rows[12000] {
			t.Errorf("%s workers: got %s", workers, got)
		}
	}
}
