package pipeline_test

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// typedColumns are those of typedRows.
var typedColumns = []runstate.Column{{Name: "id", Type: "int64"}, {Name: "price", Type: "decimal(12,2)"}, {Name: "day", Type: "date"},
	{Name: "ratio", Type: "float64"}, {Name: "text", Type: "string"}}

// typedRows are some megabytes of CSV.
func typedRows(n int) string {
	var b strings.Builder
	b.WriteString("id,price,day,ratio,text\n")
	for i := range n {
		x := uint32(i) * 2654435761
		fmt.Fprintf(&b, "%d,%d.%02d,2026-%02d-%02d,%g,", i, x%9999, i%100, 1+x%12, 1+x%28, float64(x)/3)
		switch i % 5 {
		case 0: // NULL
		case 1:
			fmt.Fprintf(&b, "\"line %d\nwith a \"\"quote\"\"\"", x)
		default:
			fmt.Fprintf(&b, "text %d", x%1000)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// exported runs a job whose only destination has a format, with so many workers, and gives the artifacts with their names.
func (w *world) exported(t *testing.T, source plan.Source, columns []runstate.Column, format string, workers int) map[string][]byte {
	t.Helper()
	p := w.copied()
	p.Source, p.Columns, p.Checkpoint.Bytes, p.Subtasks = source, columns, 5<<20, 1
	p.Sinks = []plan.Sink{{To: outA, Format: format, Ext: format}}
	if format == "parquet" {
		p.Sinks[0].Options = map[string]any{"row_group_bytes": "1MiB"}
	}
	e, _ := w.process()
	e.Workers = workers
	if results := e.Run(t.Context(), p, "", 0); outcome.WorstOf(results) != outcome.Done {
		t.Fatal(show(results))
	}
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

// TestWorkersMakeNoDifference: for every pair of formats the bytes are the same, however many workers there are.
func TestWorkersMakeNoDifference(t *testing.T) {
	w := newWorld(t, 1, 2)
	must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(150_000/stride)))
	sources := map[string]plan.Source{"csv": {Path: "/src/typed.csv", Format: "csv"}}
	for _, format := range []string{"ndjson", "parquet"} {
		must(t, mkdirAll(w.mem.Outside(), "/src/"+format))
		for name, data := range w.fork().exported(t, sources["csv"], typedColumns, format, 1) {
			must(t, write(w.mem.Outside(), "/src/"+format+"/"+name, string(data)))
		}
		sources[format] = plan.Source{Path: "/src/" + format + "/*", Format: format}
	}
	for from, source := range sources {
		for _, to := range []string{"csv", "ndjson", "parquet"} {
			t.Run(from+" to "+to, func(t *testing.T) {
				same := w.fork()
				same.clock.now = time.Date(2026, 11, 30, 2, 0, 0, 0, time.UTC)
				want := same.fork().exported(t, source, typedColumns, to, 1)
				if len(want) == 0 {
					t.Fatalf("%d artifacts", len(want))
				}
				for _, workers := range several {
					got := same.fork().exported(t, source, typedColumns, to, workers)
					if len(got) != len(want) {
						t.Fatalf("%d workers: %d artifacts of %d", workers, len(got), len(want))
					}
					for name, data := range want {
						if !bytes.Equal(got[name], data) {
							t.Errorf("%d workers: %s has %d other bytes", workers, name, len(got[name]))
						}
					}
				}
			})
		}
	}
}

// TestEvenRowGroups: the row groups of an artifact are an even number of about the same size, so that two workers end together.
func TestEvenRowGroups(t *testing.T) {
	w := newWorld(t, 1, 2)
	must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(150_000)))
	artifacts := w.exported(t, plan.Source{Path: "/src/typed.csv", Format: "csv"}, typedColumns, "parquet", 2)
	if len(artifacts) < 2 {
		t.Fatalf("%d artifacts", len(artifacts))
	}
	for name, data := range artifacts {
		file, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)))
		must(t, err)
		var rows []int64
		for _, g := range file.Metadata().RowGroups {
			rows = append(rows, g.NumRows)
		}
		if len(rows) < 2 || len(rows)%2 > 0 || 2*slices.Min(rows) < slices.Max(rows) {
			t.Errorf("%s: row groups of %d rows", name, rows)
		}
	}
}

// TestWorkersKeepTheOrderOfErrors: of several records that are wrong the first one is told, or they are put aside one after another.
func TestWorkersKeepTheOrderOfErrors(t *testing.T) {
	w := newWorld(t, 1, 2)
	lines := strings.SplitAfter(typedRows(200_000/stride), "\n")
	first, last := len(lines)/2, len(lines)*4/5
	lines[first], lines[last] = "x1,1.00,2026-01-01,1,\n", "x2,1.00,2026-01-01,1,\n"
	must(t, write(w.mem.Outside(), "/src/typed.csv", strings.Join(lines, "")))
	p := w.copied()
	p.Source, p.Columns, p.Checkpoint.Bytes, p.Subtasks = plan.Source{Path: "/src/typed.csv", Format: "csv"}, typedColumns, 1<<30, 1
	p.Sinks = []plan.Sink{{To: outA, Format: "csv", Ext: "csv"}}
	rejecting := p
	rejecting.MaxRejects = 2
	rejecting.Sinks = append(slices.Clone(p.Sinks), plan.Sink{To: outBad, Format: plan.RejectsFormat, Ext: plan.RejectsExt, Rejects: true})
	for _, workers := range []int{1, 2, 8} {
		told := w.fork()
		e, _ := told.process()
		e.Workers = workers
		results := e.Run(t.Context(), p, "", 0)
		if want := fmt.Sprintf("typed.csv:%d: ", first+1); outcome.WorstOf(results) != outcome.BadData || !strings.Contains(results[0].Error, want) {
			t.Errorf("%d workers: not %s: %s", workers, want, show(results))
		}
		aside := w.fork()
		must(t, mkdirAll(aside.mem.Outside(), outBad))
		e, _ = aside.process()
		e.Workers = workers
		if results := e.Run(t.Context(), rejecting, "", 0); outcome.WorstOf(results) != outcome.Done {
			t.Fatal(show(results))
		}
		want := []string{fmt.Sprintf("/src/typed.csv:%d %s", first+1, lines[first]), fmt.Sprintf("/src/typed.csv:%d %s", last+1, lines[last])}
		if got := aside.putAside(t); !slices.Equal(got, want) {
			t.Errorf("%d workers: put aside are %q and not %q", workers, got, want)
		}
	}
}

// putAside gives the records that were refused.
func (w *world) putAside(t *testing.T) (raw []string) {
	t.Helper()
	names, err := w.mem.Outside().List(outBad)
	must(t, err)
	for _, name := range names {
		if strings.HasPrefix(name, "sub") {
			data, err := vfs.ReadFile(w.mem.Outside(), path.Join(outBad, name))
			must(t, err)
			records, err := rawOf(data)
			must(t, err)
			raw = append(raw, records...)
		}
	}
	return raw
}
