package pipeline_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// tables makes a machine whose source is parquet files with row groups of some megabytes, and a plan that copies them.
func tables(t *testing.T) (*world, plan.Plan) {
	t.Helper()
	w := newWorld(t, *seed, 2)
	must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(300_000)))
	p := w.copied()
	p.Source, p.Columns = plan.Source{Path: "/src/typed.csv", Format: "csv"}, typedColumns
	p.Checkpoint.Bytes, p.Subtasks = 8<<20, 1
	p.Sinks = []plan.Sink{{To: outA, Format: "parquet", Ext: "parquet", Options: map[string]any{"row_group_bytes": "6MiB", "compression": "none"}}}
	made := w.fork()
	e, _ := made.process()
	made.expect(t, e.Run(t.Context(), p, "", 0), outcome.Done)
	for name, data := range made.exports(t) {
		must(t, write(w.mem.Outside(), "/src/"+name, string(data)))
	}
	p.Source, p.Columns, p.Infer = plan.Source{Path: "/src/*.parquet", Format: "parquet"}, nil, true
	p.Sinks = []plan.Sink{{To: outA, Format: "parquet", Ext: "parquet"}}
	p.Checkpoint.Bytes = 3 << 20
	w.clock.now = time.Date(2026, 11, 30, 2, 0, 0, 0, time.UTC)
	return w, p
}

// exports gives the files of outA with their names.
func (w *world) exports(t *testing.T) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	names, err := w.mem.Outside().List(outA)
	must(t, err)
	for _, name := range names {
		if strings.HasPrefix(name, "sub") {
			all[name], err = vfs.ReadFile(w.mem.Outside(), path.Join(outA, name))
			must(t, err)
		}
	}
	return all
}

// tableRows gives the rows of parquet files, sorted.
func tableRows(t *testing.T, files map[string][]byte) (rows []string) {
	t.Helper()
	f, err := parquet.New(nil)
	must(t, err)
	for name, data := range files {
		file, err := f.OpenTable(bytes.NewReader(data), int64(len(data)))
		must(t, err)
		total := int64(0)
		for _, g := range file.Groups() {
			total += g.Rows
		}
		schema := &columnar.Schema{Columns: file.Columns()}
		r, err := file.NewReader(format.Reading{Schema: schema}, 0, total)
		must(t, err)
		var b columnar.Batch
		for {
			if _, err = r.Next(total, &b); err != nil {
				break
			}
			for _, row := range formattest.Rows(schema, &b) {
				rows = append(rows, strings.Join(row, ","))
			}
		}
		if err != io.EOF {
			t.Fatal(name, err)
		}
		must(t, r.Close())
	}
	slices.Sort(rows)
	return rows
}

// sources gives the source's parquet files.
func (w *world) sources(t *testing.T) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	names, err := w.mem.Outside().List("/src")
	must(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, ".parquet") {
			all[name], err = vfs.ReadFile(w.mem.Outside(), path.Join("/src", name))
			must(t, err)
		}
	}
	return all
}

// TestTablesAreCopied: the rows are the source's, and the bytes do not depend on the workers. A process that is asked to stop does so
// between row groups, whatever piece of one it has, and what it has read is not read again.
func TestTablesAreCopied(t *testing.T) {
	w, p := tables(t)
	want := tableRows(t, w.sources(t))
	var first map[string][]byte
	for _, workers := range []int{1, several[len(several)-1]} {
		same := w.fork()
		e, _ := same.process()
		e.Workers = workers
		same.expect(t, e.Run(t.Context(), p, "", 0), outcome.Done)
		same.hasCopied(t, 2)
		got := same.exports(t)
		if first == nil {
			first = got
			if !slices.Equal(tableRows(t, got), want) {
				t.Fatal("the rows are other ones")
			}
		}
		if len(got) != len(first) {
			t.Fatalf("%d workers: %d artifacts of %d", workers, len(got), len(first))
		}
		for name, data := range first {
			if !bytes.Equal(got[name], data) {
				t.Errorf("%d workers: %s has other bytes", workers, name)
			}
		}
	}
	stopped := 0
	for k := 1; ; k += 11 * stride {
		f := w.fork()
		stop := make(chan struct{})
		e, _ := f.process()
		e.Stop = stop
		writes := 0
		f.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if op.Name == vfs.OpWrite && strings.Contains(op.Path, ".clinkctl/2026") {
				if writes++; writes == k {
					close(stop)
				}
			}
			return vfs.Fault{}
		})
		code := outcome.WorstOf(e.Run(t.Context(), p, "k", 0))
		f.mem.OnOp(nil)
		if writes < k {
			break
		}
		if code == outcome.Incomplete && len(f.view(t).State.Units) > 0 {
			stopped++
			f.readAgain(t)
		}
		f.resume(t, outcome.Done)
		if !slices.Equal(tableRows(t, f.exports(t)), want) {
			t.Fatalf("stopped at write %d: the rows are other ones", k)
		}
	}
	if stopped == 0 {
		t.Fatal("nothing was stopped")
	}
	t.Logf("stopped %d times", stopped)
}

// readAgain makes the first source file another one with the same bytes, after it was found that with a byte changed in a row group that is
// kept the run does not go on.
func (w *world) readAgain(t *testing.T) {
	t.Helper()
	name := "/src/" + slices.Sorted(maps.Keys(w.sources(t)))[0]
	data, err := vfs.ReadFile(w.mem.Outside(), name)
	must(t, err)
	changed := w.fork()
	bad := bytes.Clone(data)
	bad[1<<20] ^= 1
	changed.replace(t, name, bad)
	changed.resume(t, outcome.NeedsIntervention)
	w.replace(t, name, data)
}

// TestTablesThatAreRead: what copies cannot give makes that rows are read and written anew, as ever.
func TestTablesThatAreRead(t *testing.T) {
	one := func(p *plan.Plan) *plan.Sink { return &p.Sinks[0] }
	for name, test := range map[string]struct {
		change func(p *plan.Plan)
		copied bool
	}{
		"nothing asked":         {func(*plan.Plan) {}, true},
		"options of the source": {func(p *plan.Plan) { p.Source.Options = map[string]any{"case": "ignore"} }, true},
		"an option of the sink": {func(p *plan.Plan) { one(p).Options = map[string]any{"compression": "zstd"} }, false},
		"one sink of another": {func(p *plan.Plan) {
			p.Sinks = append(p.Sinks, plan.Sink{To: outB, Format: "csv", Ext: "csv"})
		}, false},
		"a checkpoint by rows":   {func(p *plan.Plan) { p.Checkpoint.Rows = 10 }, false},
		"checkpoints in a group": {func(p *plan.Plan) { p.Checkpoint.Bytes = 100 }, false},
		"files of other columns": {func(p *plan.Plan) { p.Source.Path = "/src/*/*.parquet" }, false},
		"rows that are put aside": {func(p *plan.Plan) {
			p.Sinks = append(p.Sinks, plan.Sink{To: outBad, Format: plan.RejectsFormat, Ext: plan.RejectsExt, Rejects: true})
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, *seed, 2)
			out := w.mem.Outside()
			for _, dir := range []string{"/src/a", "/src/b", outBad} {
				must(t, mkdirAll(out, dir))
			}
			must(t, write(out, "/src/1.parquet", parquetOf(t, 0, 50, 10)))
			must(t, write(out, "/src/a/1.parquet", parquetOf(t, 0, 25, 10)))
			must(t, write(out, "/src/b/2.parquet", othersOf(t, 25, 50)))
			p := w.copied()
			p.Source, p.Columns, p.Infer, p.Checkpoint.Bytes = plan.Source{Path: "/src/1.parquet", Format: "parquet"}, nil, true, 1<<20
			p.Sinks = []plan.Sink{{To: outA, Format: "parquet", Ext: "parquet"}}
			test.change(&p)
			w.run(t, p, "", outcome.Done)
			if copied := bytes.Contains(w.view(t).State.Begun.Plan, []byte(`"copied":true`)); copied != test.copied {
				t.Errorf("copied: %v", copied)
			}
			if rows := tableRows(t, w.exports(t)); len(rows) != 50 || !slices.Equal(rows, tableRows(t, map[string][]byte{"": []byte(parquetOf(t, 0, 50, 50))})) {
				t.Errorf("%d rows: %q", len(rows), rows)
			}
		})
	}
}

// othersOf makes a file as parquetOf does, whose column id is required.
func othersOf(t *testing.T, from, to int) string {
	t.Helper()
	f, err := parquet.New(nil)
	must(t, err)
	schema := formattest.ParseSchema("name:string id:int32! more:float64")
	var rows [][]string
	for i := from; i < to; i++ {
		rows = append(rows, []string{fmt.Sprintf("name-%d", i), fmt.Sprint(i), "0.5"})
	}
	file, err := formattest.Encode(f, format.Target{Schema: schema}, formattest.Of(schema, rows...))
	must(t, err)
	return string(file)
}

// TestEmptyTablesAreCopied: of files without rows, or with some, there is an artifact with their columns.
func TestEmptyTablesAreCopied(t *testing.T) {
	for _, rows := range []int{0, 3} {
		w := newWorld(t, *seed, 2)
		for name, n := range map[string]int{"/src/1.parquet": 0, "/src/2.parquet": rows, "/src/3.parquet": 0} {
			must(t, write(w.mem.Outside(), name, parquetOf(t, 0, n, 2)))
		}
		p := w.copied()
		p.Source, p.Columns, p.Infer, p.Checkpoint.Bytes = plan.Source{Path: "/src/*.parquet", Format: "parquet"}, nil, true, 1<<20
		p.Sinks, p.OnEmpty = []plan.Sink{{To: outA, Format: "parquet", Ext: "parquet"}}, plan.EmptyWrite
		w.run(t, p, "", outcome.Done)
		w.hasCopied(t, 1)
		all := w.exports(t)
		if got := tableRows(t, all); len(all) != 1 || len(got) != rows {
			t.Fatalf("%d artifacts with %d rows of %d", len(all), len(got), rows)
		}
		f, err := parquet.New(nil)
		must(t, err)
		for _, data := range all {
			file, err := f.OpenTable(bytes.NewReader(data), int64(len(data)))
			must(t, err)
			if got := columnar.FormatColumns(file.Columns()); got != "name:string,id:int32,more:float64" {
				t.Errorf("columns are %s", got)
			}
		}
	}
}
