package pipeline_test

import (
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

const oneFile = outA + "/orders.csv"

// onePlan writes all rows into one file, in the place of the one before.
func (w *world) onePlan() plan.Plan {
	p := w.copied()
	p.Sinks = []plan.Sink{{To: oneFile, File: true, Replace: plan.ReplaceOurs, Format: "lines", Ext: "csv"}}
	p.Subtasks, p.Checkpoint = 1, plan.Checkpoint{}
	return p
}

// TestReplaceAtEveryOperation: yesterday's file is replaced by today's, and the process dies at every operation of that. A reader finds
// one of both files at every instant; resume, with any number of subtasks, and a further run end with today's, and nothing is left.
func TestReplaceAtEveryOperation(t *testing.T) {
	for _, c := range crashes {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, *seed, sweepRows)
			e, _ := w.process()
			if r := e.Run(t.Context(), w.onePlan(), "yesterday", 0); outcome.WorstOf(r) != outcome.Done {
				t.Fatal(show(r))
			}
			old := header + strings.Join(sourceRows(sweepRows), "")
			w.isFile(t, old)
			must(t, write(w.mem.Outside(), "/src/3.csv", header+"x,today\n"))
			today := old + "x,today\n"
			for k, w := range w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), w.onePlan(), "today", 0) }) {
				c.apply(w)
				w.isFile(t, old, today)
				e, _ := w.process()
				if r := e.Resume(t.Context(), nil, run.ResumeOptions{Subtasks: 1 + k%3}); outcome.WorstOf(r) != outcome.Done {
					t.Fatalf("operation %d: resume: %s\n%s", k+1, show(r), w.tree())
				}
				if r := e.Run(t.Context(), w.onePlan(), "today", 0); outcome.WorstOf(r) != outcome.Done {
					t.Fatalf("operation %d: run: %s\n%s", k+1, show(r), w.tree())
				}
				w.isFile(t, today)
				if left := w.staged(); len(left) > 0 && !w.warned(t) {
					t.Fatalf("operation %d: left staged: %v", k+1, left)
				}
			}
			w.isFile(t, today)
		})
	}
}

// TestReplaceWithoutState: the process dies at every operation, and the state is lost. The next key replaces what that has published, at
// each of two places, and the key that was interrupted, finished late, does not bring back what is older.
func TestReplaceWithoutState(t *testing.T) {
	w := newWorld(t, *seed, sweepRows)
	p := w.onePlan()
	p.Sinks = append(p.Sinks, p.Sinks[0])
	p.Sinks[1].To = outB + "/copy.csv"
	w.run(t, p, "yesterday", outcome.Done)
	must(t, write(w.mem.Outside(), "/src/3.csv", header+"x,today\n"))
	all := w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), p, "today", 0) })
	for k, w := range all {
		w.mem.ProcessDeath(false)
		must(t, write(w.mem.Outside(), "/src/4.csv", header+"y,tomorrow\n"))
		for _, key := range []string{"tomorrow", "today"} {
			if r := w.other().Run(t.Context(), p, key, 0); outcome.WorstOf(r) != outcome.Done {
				t.Fatalf("operation %d: %s: %s\n%s", k+1, key, show(r), w.tree())
			}
			for _, s := range p.Sinks {
				data, err := vfs.ReadFile(w.mem.Outside(), s.To)
				must(t, err)
				if !strings.HasSuffix(string(data), "y,tomorrow\n") {
					t.Fatalf("operation %d: %s: %s holds %q", k+1, key, s.To, data)
				}
			}
		}
	}
}

// TestOvertaken: a run that finds the file of one that began later begins anew, and is the later one then. Where the clock stays behind it is
// refused, as it would publish nothing that stays.
func TestOvertaken(t *testing.T) {
	w := newWorld(t, *seed, sweepRows)
	began := w.clock.Now()
	w.run(t, w.onePlan(), "first", outcome.Done)
	must(t, write(w.mem.Outside(), "/src/3.csv", header+"x,second\n"))
	second := header + strings.Join(sourceRows(sweepRows), "") + "x,second\n"
	w.clock.now = began.Add(-time.Millisecond)
	w.run(t, w.onePlan(), "second", outcome.Done)
	w.isFile(t, second)
	w.clock.now = began.Add(-time.Hour)
	if r := w.run(t, w.onePlan(), "third", outcome.Unavailable); !strings.Contains(r[0].Error, "clocks") {
		t.Error(show(r))
	}
	w.isFile(t, second)
}

// isFile checks that the one file holds one of some texts, and that nothing else is visible but manifests.
func (w *world) isFile(t *testing.T, texts ...string) {
	t.Helper()
	fsys := w.mem.Outside()
	data, err := vfs.ReadFile(fsys, oneFile)
	must(t, err)
	found := false
	for _, text := range texts {
		found = found || string(data) == text
	}
	if !found {
		t.Fatalf("the file holds %q\n%s", data, w.tree())
	}
	names, err := fsys.List(path.Dir(oneFile))
	must(t, err)
	for _, name := range names {
		if _, err := runstate.ParseManifestName(name); err != nil && name != path.Base(oneFile) && !strings.HasPrefix(name, ".") {
			t.Fatalf("%s is visible, too", name)
		}
	}
}

// TestStoppedFileIsReadAgain: of one file no part is kept. A process that is told to stop leaves nothing staged, and the next one reads all.
func TestStoppedFileIsReadAgain(t *testing.T) {
	w := newWorld(t, *seed, sweepRows)
	e, _ := w.process()
	stop := make(chan struct{})
	e.Stop = stop
	stopped := false
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if op.Name == vfs.OpCreate && strings.Contains(op.Path, "sub0-") && !stopped {
			stopped = true
			close(stop)
		}
		return vfs.Fault{}
	})
	r := e.Run(t.Context(), w.onePlan(), "k", 0)
	w.mem.OnOp(nil)
	if !stopped || outcome.WorstOf(r) != outcome.Incomplete || r[0].Pending != 0 {
		t.Fatal(stopped, show(r))
	}
	e, _ = w.process()
	if r := e.Resume(t.Context(), nil, run.ResumeOptions{}); outcome.WorstOf(r) != outcome.Done {
		t.Fatal(show(r))
	}
	w.isFile(t, header+strings.Join(sourceRows(sweepRows), ""))
}

// TestMarkBesideOneFile: a destination that takes no copy of the key's mark holds nothing up.
func TestMarkBesideOneFile(t *testing.T) {
	w := newWorld(t, *seed, sweepRows)
	p := w.onePlan()
	p.Sinks = append(p.Sinks, p.Sinks[0])
	p.Sinks[1].To = outB + "/copy.csv"
	marks := map[string]bool{}
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if note, _, _ := strings.Cut(op.Path, ".json"); strings.Contains(note, "/tmp-key-") && op.Modifies() {
			if marks[note] = true; len(marks) == 4 { // after two claims and the mark
				return vfs.Fail(syscall.ENOSPC)
			}
		}
		return vfs.Fault{}
	})
	w.run(t, p, "today", outcome.Done)
	if len(marks) != 4 {
		t.Fatal("there was no copy to be made")
	}
}
