package pipeline_test

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// published gives what is published in the first destination, by the names in it.
func (w *world) published(t *testing.T) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	names, err := w.visible(outA)
	must(t, err)
	for _, name := range names {
		if _, err := runstate.ParseName(name); err == nil {
			all[name], err = vfs.ReadFile(w.mem.Outside(), path.Join(outA, name))
			must(t, err)
		}
	}
	return all
}

// divided is a job whose rows go to folders by their day, in files of a few KiB.
func (w *world) divided(format string) plan.Plan {
	p := w.copied()
	p.Source, p.Columns, p.Subtasks = plan.Source{Path: "/src/typed.csv", Format: "csv"}, typedColumns, 1
	p.Checkpoint.Bytes = 6 << 20
	p.Sinks = []plan.Sink{{To: outA, Format: format, Ext: format, PartitionBy: []string{"day"}, MaxFolders: 100, MaxFileBytes: 4 << 10}}
	if format == "parquet" {
		p.Sinks[0].Options = map[string]any{"row_group_bytes": "1MiB"}
	}
	return p
}

func same(t *testing.T, what string, got, want map[string][]byte) {
	t.Helper()
	if !slices.Equal(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		t.Fatalf("%s: %d files and not %d, or others", what, len(got), len(want))
	}
	for name, data := range want {
		if !bytes.Equal(got[name], data) {
			t.Fatalf("%s: %s has other bytes", what, name)
		}
	}
}

// TestWorkersDivideAlike: which rows are in which file, under which name, does not depend on the number of workers.
func TestWorkersDivideAlike(t *testing.T) {
	w := newWorld(t, 1, 2)
	must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(150_000)))
	formats := []string{"csv", "ndjson", "parquet"}
	if stride > 1 {
		formats = formats[:1] // the race detector sees the same in all
	}
	for _, format := range formats {
		t.Run(format, func(t *testing.T) {
			var want map[string][]byte
			for _, workers := range append([]int{1}, several...) {
				w := w.fork()
				e, _ := w.process()
				e.Workers = workers
				if results := e.Run(t.Context(), w.divided(format), "", 0); outcome.WorstOf(results) != outcome.Done {
					t.Fatal(show(results))
				}
				got := w.published(t)
				if want == nil {
					want = got
				}
				same(t, fmt.Sprintf("%d workers", workers), got, want)
			}
			second := slices.ContainsFunc(slices.Collect(maps.Keys(want)), func(name string) bool { return strings.HasSuffix(name, "-000001-2."+format) })
			if len(want) < 2*84 || !second {
				t.Fatalf("%d files, a second one of a checkpoint: %t", len(want), second)
			}
		})
	}
}

// TestFilesKeepTheirSize: a file is larger than it may be only where it has a single part.
func TestFilesKeepTheirSize(t *testing.T) {
	w := newWorld(t, 1, 2)
	must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(60_000)))
	p := w.divided("csv")
	p.Sinks[0].PartitionBy, p.Sinks[0].MaxFileBytes = nil, 1<<20
	e, _ := w.process()
	if results := e.Run(t.Context(), p, "", 0); outcome.WorstOf(results) != outcome.Done {
		t.Fatal(show(results))
	}
	var rows []string
	files := w.published(t)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		head, body, _ := strings.Cut(string(files[name]), "\n")
		if len(files[name]) > 1<<20 || head != "id,price,day,ratio,text" {
			t.Errorf("%s has %d bytes, and begins with %s", name, len(files[name]), head)
		}
		rows = append(rows, body)
	}
	if len(files) < 3 {
		t.Fatalf("%d files", len(files))
	}
	_, want, _ := strings.Cut(typedRows(60_000), "\n")
	if strings.Count(strings.Join(rows, ""), "\n") != strings.Count(want, "\n") || !strings.HasPrefix(rows[0], want[:20]) {
		t.Fatal("there are other rows")
	}
}

// TestResumeDividesAlike: a run that was killed at any operation, and resumed, leaves the files that it would have left.
func TestResumeDividesAlike(t *testing.T) {
	w := newWorld(t, *seed, sweepRows)
	p := w.copied()
	p.Columns, p.Subtasks, p.Checkpoint.Bytes = idName, 1, 90
	p.Sinks = []plan.Sink{{To: outA, Format: "parquet", Ext: "parquet", PartitionBy: []string{"id"}, MaxFolders: 100, MaxFileBytes: 10}}
	all := w.atEveryOperation(func(e *pipeline.Engine) {
		if r := e.Run(t.Context(), p, "k", 0); outcome.WorstOf(r) != outcome.Done {
			t.Fatal(show(r))
		}
	})
	want, resumed := w.published(t), 0
	for k := 0; k < len(all); k += 2 {
		w := all[k]
		w.mem.ProcessDeath(false)
		e, _ := w.process()
		r := e.Resume(t.Context(), nil, run.ResumeOptions{})
		if outcome.WorstOf(r) != outcome.Done {
			t.Fatal(show(r))
		}
		if len(r) > 0 { // it was begun
			resumed++
			same(t, fmt.Sprintf("killed at %d", k), w.published(t), want)
		}
	}
	if len(want) != sweepRows || resumed < 100/stride {
		t.Fatalf("%d files, %d runs resumed", len(want), resumed)
	}
}

// TestFoldersRefused: what no folder can be made of ends the run, and tells the row.
func TestFoldersRefused(t *testing.T) {
	for name, c := range map[string]struct {
		rows, want string
		columns    []runstate.Column
	}{
		"too long":   {"1,a\n2," + strings.Repeat("x", 200) + "\n", "/src/1.csv:3: column name: ", idName},
		"buffered":   {"1,a\n2,b\n3,c\n4,d\n5,e\n,b\n7,b\n", "/src/1.csv:7: column id: ", idName},
		"other rows": {"1,a\n2,b\n,a\n", "/src/1.csv:4: column id: ", idName}, // a blank line in a file of one column
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 2)
			must(t, w.mem.Outside().Remove("/src/1.csv"))
			must(t, w.mem.Outside().Remove("/src/2.csv"))
			must(t, write(w.mem.Outside(), "/src/1.csv", header+c.rows))
			p := w.copied()
			p.Columns, p.Subtasks, p.Checkpoint.Bytes = c.columns, 1, 1<<20
			p.Sinks = []plan.Sink{{To: outA, Format: "csv", Ext: "csv", PartitionBy: []string{"name"}, MaxFolders: 3}}
			e, _ := w.process()
			r := e.Run(t.Context(), p, "k", 0)
			if outcome.WorstOf(r) != outcome.BadData || !strings.Contains(r[0].Error, c.want) {
				t.Errorf("not %s: %s", c.want, show(r))
			}
			if left := append(w.staged(), slices.Collect(maps.Keys(w.published(t)))...); len(left) > 0 {
				t.Errorf("left: %q", left)
			}
		})
	}
}
