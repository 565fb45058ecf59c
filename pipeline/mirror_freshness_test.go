package pipeline_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// noPosition stands for a NULL complete_until.
const noPosition = -1

// claimedPosition returns the source's position at the time up to which a row says that its table is complete.
func claimedPosition(f features.Freshness) int {
	if f.CompleteUntil.IsZero() {
		return noPosition
	}
	return int(f.CompleteUntil.Unix())
}

// checkFreshness fails unless each mirror that has a time equals its source at that time or a later one.
func (w *mirrorWorld) checkFreshness() {
	w.t.Helper()
	for name, f := range w.mirror.Freshness() {
		isTrue := claimedPosition(f) == noPosition
		for at := claimedPosition(f); !isTrue && at <= w.source.Position(); at++ {
			isTrue = slices.Equal(w.mirrored(name), w.expected(name, w.source.TablesAt(at)[name].Rows))
		}
		if !isTrue {
			w.t.Errorf("%s claims to be complete up to %d, but has %q", name, claimedPosition(f), w.mirrored(name))
		}
	}
}

func (w *mirrorWorld) expectFreshness(name string, state features.MirrorState, position int) {
	w.t.Helper()
	w.checkFreshness()
	if f := w.mirror.Freshness()[name]; f.State != state || claimedPosition(f) != position {
		w.t.Errorf("%s is %q up to %d, want %q up to %d\n%s", name, f.State, claimedPosition(f), state, position, w.log)
	}
}

// onFreshness gives each write of the freshness table a fault, which may be zero, and counts the writes.
func (w *mirrorWorld) onFreshness(fault vfs.Fault) *atomic.Int32 {
	var writes atomic.Int32
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if !strings.Contains(op.Path, "mirror freshness") {
			return vfs.Fault{}
		}
		writes.Add(1)
		return fault
	})
	return &writes
}

func TestIdleRunAdvancesFreshness(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.from["exclude_tables"] = []any{"other"}
	w.stale["other"] = true
	w.sync()
	w.expectFreshness("orders", features.MirrorFollowing, w.source.Position())

	w.source.Create("other", "id int32 key")
	w.loseState()
	writes := w.onFreshness(vfs.Fault{})
	if r := w.sync(); !r.UpToDate || writes.Load() != 1 {
		t.Errorf("up to date: %v, with %d writes", r.UpToDate, writes.Load())
	}
	w.expectFreshness("orders", features.MirrorFollowing, w.source.Position())
	w.expectFreshness("items", features.MirrorFollowing, w.source.Position())
}

func TestTablesLeftOutKeepTheirFreshness(t *testing.T) {
	for state, leaveOut := range map[features.MirrorState]func(*mirrorWorld){
		features.MirrorPostponed: func(w *mirrorWorld) { w.mirror.SetFault("orders", memtable.RejectsRows) },
		features.MirrorMissing:   func(w *mirrorWorld) { w.source.Drop("orders") },
		features.MirrorExcluded:  func(w *mirrorWorld) { w.from["exclude_tables"] = []any{"orders"} },
	} {
		t.Run(string(state), func(t *testing.T) {
			t.Parallel()
			w := newShop(t, byLog)
			w.job["on_table_error"] = "postpone"
			w.sync()
			last := w.source.Position()

			trade(w)
			leaveOut(w)
			for range 2 {
				w.try()
				w.expectFreshness("orders", state, last)
				w.expectFreshness("items", features.MirrorFollowing, w.source.Position())
			}
		})
	}
}

func TestEmptiedMirrorLosesItsFreshness(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.job["on_table_error"] = "postpone"
	w.sync()

	w.editMirror("orders", func(table *memtable.Table) { table.Rows = nil })
	w.mirror.SetFault("orders", memtable.RejectsRows)
	w.run(outcome.NeedsIntervention)
	w.expectFreshness("orders", features.MirrorPostponed, noPosition)

	w.mirror.SetFault("orders", memtable.NoFault)
	w.sync()
	w.expectFreshness("orders", features.MirrorFollowing, w.source.Position())
}

func TestFreshnessOfABacklog(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.job["step_bytes"] = 1
	w.sync()
	start := w.source.Position()
	for range 3 {
		trade(w)
	}

	// A step's time is published after its commit.
	w.syncInSteps(atStep(2, func() { w.expectFreshness("orders", features.MirrorCatchingUp, start+1) }))
	w.expectFreshness("orders", features.MirrorFollowing, start+3)
}

func TestCopyInStepsWithdrawsFreshnessFirst(t *testing.T) {
	w := newLargeShop(t)
	w.sync()
	earlier := w.mirror.Freshness()["big"]
	stalled := w.mirror.Backend(memtable.Client{}).Tables.(features.FreshnessWriter)

	addFlag(w)
	w.syncInSteps(func(int) {
		must(t, stalled.WriteFreshness(t.Context(), stage.Place{}, []features.Freshness{earlier}))
		w.expectFreshness("big", features.MirrorIncomplete, noPosition)
	})
	w.expectFreshness("big", features.MirrorFollowing, w.source.Position())
}

func TestOnlyAFailedWithdrawalStopsARun(t *testing.T) {
	w := newLargeShop(t)
	w.sync()
	last := w.source.Position()
	w.onFreshness(vfs.Fail(errLostRequest))

	trade(w)
	w.sync("cannot update clinkctl_freshness")
	w.expectFreshness("orders", features.MirrorFollowing, last)

	addFlag(w)
	w.run(outcome.Unavailable, "cannot update clinkctl_freshness")
	w.expectFreshness("big", features.MirrorFollowing, last)
}

func TestRowKindFilterWarnsAtAMirror(t *testing.T) {
	t.Parallel()
	for filter, warns := range map[string]bool{"__row_kind <> 'delete'": true, "id > 0": false} {
		w := newShop(t, byLog)
		w.job["where"] = filter
		w.sync()
		if strings.Contains(w.log, "to keep deleted rows") != warns {
			t.Errorf("the filter %s logs:\n%s", filter, w.log)
		}
	}
}
