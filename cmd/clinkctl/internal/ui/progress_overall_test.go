package ui

import (
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// tick reports the given percentages a second later.
func (w *watched) tick(phase outcome.Phase, read, loaded float64) {
	w.now = w.now.Add(time.Second)
	w.is.Overall = &outcome.Overall{
		Phase: phase, Percent: int64(read+loaded) / 2, Read: read / 100, Loaded: loaded / 100,
		RowsRead: int64(read), RowsLoaded: int64(loaded),
	}
	w.show(nil)
}

func TestSlowLoadHasItsOwnForecast(t *testing.T) {
	w, dir := watching(t, ProgressNone), runDir(t)
	w.is.Share = share(70, 70, 100, 1)
	w.StartRun(dir)
	w.tick(outcome.PhaseReading, 0, 0)
	for i := range 11 {
		w.tick(outcome.PhaseLoading, 100, 7*float64(i))
	}

	p := ReadProgress(vfs.OS(), dir)
	for _, p.Decision = range []runstate.Decision{runstate.Undecided, runstate.Commit} {
		bar := strings.Join(Screen{Width: 80}.Bars("shop", p, 5), "\n")
		for _, want := range []string{" 85% ", "loading", "70 rows loaded", " 5s left"} {
			if !strings.Contains(bar, want) {
				t.Errorf("%q lacks %q", bar, want)
			}
		}
	}
}

// The command continues a copy from 60%. Each step copies 1% in three seconds.
func TestShortStepsAreLogged(t *testing.T) {
	w := watching(t, ProgressLines)
	var dir string
	for done := 60.0; done < 80; done++ {
		dir = runDir(t)
		w.StartRun(dir)
		w.tick(outcome.PhaseReading, done+0.5, done)
		w.tick(outcome.PhaseLoading, done+1, done+0.5)
		w.is.Overall = &outcome.Overall{Phase: outcome.PhaseCatchingUp, Read: (done + 1) / 100, Loaded: (done + 1) / 100}
		w.EndRun(outcome.Result{Outcome: runstate.Done})
		w.tick(outcome.PhaseCatchingUp, done+1, done+1)
	}

	lines := strings.Split(strings.TrimSpace(w.out.String()), "\n")
	if len(lines) != 6 || !strings.Contains(lines[5], `phase="catching up" done=80%`) {
		t.Errorf("a minute gave %q", lines)
	}
	if p := ReadProgress(vfs.OS(), dir); !p.Left || p.SecondsLeft < 55 || p.SecondsLeft > 65 {
		t.Errorf("with a minute to go, the last step's file says %+v", p)
	}
}
