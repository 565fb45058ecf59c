package pipeline_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// evolving returns a job on a source of 40,000 rows whose column v has one value, except in the last row.
func evolving(t *testing.T, usual, last string) (_ *world, _ plan.Plan, size int) {
	w := newWorld(t, *seed, 0)
	var text strings.Builder
	text.WriteString("id,v\n")
	for i := range 39_999 {
		fmt.Fprintf(&text, "%0100d,%s\n", i, usual)
	}
	text.WriteString("0," + last + "\n")
	must(t, write(w.mem.Outside(), "/src/late.csv", text.String()))
	p := w.copied()
	p.Source = plan.Source{Path: "/src/late.csv", Format: "csv", SampleRows: 100}
	p.Sinks = []plan.Sink{{To: outA, Format: "parquet", Ext: "parquet"}}
	p.Infer = true
	p.Evolve = true
	p.AddColumns = true
	p.Subtasks, p.Checkpoint.Bytes = 1, 1<<20
	return w, p, text.Len()
}

func TestEvolveReadsOnceIfTheSampleHolds(t *testing.T) {
	for _, c := range []struct {
		usual, last, want string
		passes            int64 // a failed attempt takes two, since it counts the bad row's line
	}{
		{"1", "2", "int64", 1},
		{"a", "2", "string", 1},
		{"1", "2.5", "decimal(18,4)", 4},
		{"1", "007", "string", 4},
		{"2026-01-02", "soon", "string", 4},
		{"", "2", "int64", 2},
		{"NaN", "2", "float64", 2},
	} {
		t.Run(c.usual+" then "+c.last, func(t *testing.T) {
			t.Parallel()
			w, p, size := evolving(t, c.usual, c.last)
			var read atomic.Int64
			w.mem.OnOp(func(op vfs.Op) vfs.Fault {
				if op.Name == vfs.OpRead && op.Path == p.Source.Path {
					read.Add(int64(op.Bytes))
				}
				return vfs.Fault{}
			})
			e, _ := w.process()
			results := e.Run(t.Context(), p, "k", 0)
			if len(results) != 1 || outcome.WorstOf(results) != outcome.Done {
				t.Fatal(show(results))
			}
			state := results[0].State()
			if got := state.Begun.Columns[1].Type; got != c.want || state.Rows() != 40_000 {
				t.Errorf("%d rows of the type %s, want %s", state.Rows(), got, c.want)
			}
			if passes := read.Load() / int64(size); passes != c.passes {
				t.Errorf("the source was read %d times, want %d", passes, c.passes)
			}
		})
	}
}

func TestNestedJSONIsReadOnceIfTheSampleHolds(t *testing.T) {
	for _, c := range []struct {
		usual, last, want string
		readsOnce         bool
	}{
		{`{"a":[1]}`, `{"a":[2,null]}`, "struct<a:list<int64>>", true},
		{`[{"a":1.5}]`, `[{"a":2.125},{}]`, "list<struct<a:decimal(18,4)>>", true},
		{`[1,"a"]`, `[{}]`, "list<json>", true},
		{`{"a":1}`, `{"a":1.0}`, "struct<a:decimal(18,4)>", false},
		{`{"a":1}`, `{"a":"x"}`, "struct<a:json>", false},
		{`{"a":1}`, `{"b":true}`, "struct<a:int64,b:bool>", false},
		{`[1.5]`, `[123456789012.5]`, "list<decimal(38,4)>", false},
		{`[1.5]`, `[1.50000]`, "list<decimal(18,9)>", false},
		{`[0.30000000000000004]`, `[1.50]`, "list<decimal(38,20)>", false},
		{`["2026-01-02"]`, `["1042-1-3"]`, "list<string>", false},
		{`[]`, `[1]`, "list<int64>", false},
		{`{"a":null,"b":1}`, `{"a":1}`, "struct<a:int64,b:int64>", false},
	} {
		t.Run(c.usual+" then "+c.last, func(t *testing.T) {
			t.Parallel()
			w, p, _ := evolving(t, "", "")
			p.Source = plan.Source{Path: "/src/late.ndjson", Format: "ndjson", SampleRows: 100}
			line := `{"id":"` + strings.Repeat("x", 100) + `","v":%s}` + "\n"
			text := strings.Repeat(fmt.Sprintf(line, c.usual), 39_999) + fmt.Sprintf(line, c.last)
			must(t, write(w.mem.Outside(), p.Source.Path, text))

			var read atomic.Int64
			w.mem.OnOp(func(op vfs.Op) vfs.Fault {
				if op.Name == vfs.OpRead && op.Path == p.Source.Path {
					read.Add(int64(op.Bytes))
				}
				return vfs.Fault{}
			})
			e, _ := w.process()
			results := e.Run(t.Context(), p, "k", 0)
			if len(results) != 1 || outcome.WorstOf(results) != outcome.Done {
				t.Fatal(show(results))
			}

			state := results[0].State()
			if got := state.Begun.Columns[1].Type; got != c.want || state.Rows() != 40_000 {
				t.Errorf("%d rows of the type %s, want %s", state.Rows(), got, c.want)
			}
			if passes := read.Load() / int64(len(text)); (passes == 1) != c.readsOnce {
				t.Errorf("the source was read %d times", passes)
			}
		})
	}
}

// A run that was interrupted before it met the row is replaced too.
func TestInterruptedRunFromASample(t *testing.T) {
	t.Parallel()
	w, p, _ := evolving(t, "1", "x")
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if op.Name == vfs.OpCreate && strings.Contains(op.Path, "-000003") {
			return vfs.Die()
		}
		return vfs.Fault{}
	})
	e, _ := w.process()
	e.Run(t.Context(), p, "k", 0)
	w.mem.OnOp(nil)
	w.mem.ProcessDeath(false)

	resumed := w.fork()
	e, _ = resumed.process()
	if r := e.Resume(t.Context(), nil, run.ResumeOptions{}); outcome.WorstOf(r) != outcome.Done || r[0].Rows != 40_000 {
		t.Fatal(show(r))
	}
	for _, w := range []*world{w, resumed} {
		e, _ = w.process()
		results := e.Run(t.Context(), p, "k", 0)
		if outcome.WorstOf(results) != outcome.Done || results[len(results)-1].State().Rows() != 40_000 {
			t.Fatal(show(results))
		}
	}
}
