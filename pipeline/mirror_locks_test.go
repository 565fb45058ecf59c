package pipeline_test

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	waitsForLock = "waiting for a locked table"
	allDay       = 24 * time.Hour
)

// lockedWorld is a world in which tables get locked at one end.
type lockedWorld struct {
	*mirrorWorld
	atSource bool
}

// atEitherEnd runs a test with a shop that postpones tables, and has changes to export.
func atEitherEnd(t *testing.T, test func(*lockedWorld)) {
	for _, end := range []string{"source", "mirror"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			w := newShop(t, byLog)
			w.job["on_table_error"] = "postpone"
			w.sync()
			trade(w)
			test(&lockedWorld{mirrorWorld: w, atSource: end == "source"})
		})
	}
}

// lock locks a table for some time, in place of the previous lock.
func (w *lockedWorld) lock(table string, lasts time.Duration) {
	until := w.clock.Now().Add(lasts)
	if w.atSource {
		w.source.SetFault(table, logtest.Locked)
	}

	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if !w.clock.Now().Before(until) {
			w.source.SetFault(table, logtest.NoFault)
			return vfs.Fault{}
		}

		if !w.atSource && strings.Contains(op.Path, "mirror upsert "+table) {
			return vfs.Fail(stage.ErrBusy)
		}
		return vfs.Fault{}
	})
}

// expectPostponedAfter runs the job, which must postpone orders after about the given time.
func (w *lockedWorld) expectPostponedAfter(want time.Duration, phrases ...string) {
	w.t.Helper()
	start := w.clock.Now()
	w.runPostponing(phrases...)
	if waited := w.clock.Now().Sub(start); waited.Round(time.Minute) != want {
		w.t.Errorf("the command has waited for %v, want %v", waited, want)
	}
	if w.source.Acknowledged() != w.source.Position() {
		w.t.Errorf("the source keeps its log from %d to %d", w.source.Acknowledged(), w.source.Position())
	}
}

func TestPassingLockCostsNoCopy(t *testing.T) {
	atEitherEnd(t, func(w *lockedWorld) {
		w.job["postpone_after"] = "10m"
		w.lock("orders", 5*time.Minute)
		w.sync()
		if w.scans > 0 || strings.Count(w.log, waitsForLock) != 1 {
			w.t.Errorf("want one warning and no scan, got %d scans:\n%s", w.scans, w.log)
		}
		w.expectFreshness("orders", features.MirrorFollowing, w.source.Position())
	})
}

func TestLastingLockDelaysOnlyOneCommand(t *testing.T) {
	atEitherEnd(t, func(w *lockedWorld) {
		exported := w.source.Acknowledged()
		w.job["postpone_after"] = "10m"
		w.lock("orders", allDay)
		w.expectPostponedAfter(10*time.Minute, waitsForLock)
		w.expectFreshness("orders", features.MirrorPostponed, exported)

		w.loseState()
		trade(w.mirrorWorld)
		w.expectPostponedAfter(0)

		w.lock("orders", 0)
		w.job["on_table_error"] = "fail" // as messages suggest for one run
		w.sync("it was postponed")
	})
}

func TestDefaultWaitIsForTablesThatAreCopiedInSteps(t *testing.T) {
	for name, test := range map[string]struct {
		job  settings
		want time.Duration
	}{
		"large":      {settings{"commit": "checkpoint", "step_bytes": logtest.PageBytes}, time.Hour},
		"small":      {settings{"commit": "checkpoint"}, 0},
		"atomic":     {settings{"step_bytes": logtest.PageBytes}, 0},
		"turned off": {settings{"commit": "checkpoint", "step_bytes": logtest.PageBytes, "postpone_after": "0s"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			atEitherEnd(t, func(w *lockedWorld) {
				maps.Copy(w.job, test.job)
				w.lock("orders", allDay)
				w.expectPostponedAfter(test.want, "raise postpone_after")
			})
		})
	}
}

func TestNoWaitForATableThatIsCopiedAnyway(t *testing.T) {
	atEitherEnd(t, func(w *lockedWorld) {
		w.job["postpone_after"] = "10m"
		w.lock("orders", time.Minute)
		w.expect(w.try("orders"), outcome.NeedsIntervention, "1 table is postponed: orders")
	})
}

func TestWaitForALockEndsBeforeTheLogIsLost(t *testing.T) {
	atEitherEnd(t, func(w *lockedWorld) {
		w.job["postpone_after"] = "10m"
		w.source.SetMargin(0)
		w.lock("orders", allDay)
		w.expectPostponedAfter(0, "the source could discard its log")
	})
}

func TestStoppedWaitForALockKeepsTheChanges(t *testing.T) {
	atEitherEnd(t, func(w *lockedWorld) {
		exported := w.source.Acknowledged()
		w.job["postpone_after"] = "10m"
		w.lock("orders", allDay)

		var results []outcome.Result
		w.command(func(e *pipeline.Engine, p plan.Plan) {
			stopped, stop := context.WithCancel(w.context())
			defer stop()
			e.Stop = stopped.Done()
			e.Patience.Sleep = func(ctx context.Context, d time.Duration) error {
				stop()
				return w.clock.Sleep(ctx, d)
			}
			results = e.Run(w.context(), p, "", 0)
		})
		w.expect(results, outcome.Unavailable, "stopped while waiting for a lock")
		w.expectFreshness("orders", features.MirrorFollowing, exported)

		w.loseState()
		w.lock("orders", 0)
		w.sync()
		if w.scans > 0 {
			w.t.Errorf("the next command has copied a table:\n%s", w.log)
		}
	})
}

func TestLockKeepsAnUnfinishedCopy(t *testing.T) {
	atEitherEnd(t, func(w *lockedWorld) {
		w.addLargeTable(4 * rowsPerStep)
		results, _ := w.trySteps(atStep(2, func() { w.lock("big", allDay) }))
		code := outcome.Locked
		if w.atSource {
			code = outcome.Unavailable
		}
		w.expect(results, code)

		w.lock("big", 0)
		if steps := w.syncInSteps(undisturbed); steps != 2 {
			w.t.Errorf("the second half of the copy took %d steps:\n%s", steps, w.log)
		}
	})
}

func TestComparisonDoesNotWaitForALockedTable(t *testing.T) {
	w := newShop(t, byLog)
	w.job["on_table_error"] = "postpone"
	w.job["postpone_after"] = "10m"
	w.sync()
	w.source.SetFault("orders", logtest.Locked)

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		_, err := verify.CompareTables(ctx, e.Exporter(), p, 0, &history.Activity{})
		if ctx.Err() != nil {
			t.Errorf("the comparison has kept trying the locked table: %v", err)
		}
	})
}
