package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

func truncate(table *memtable.Table) { table.Rows = nil }

// expectLoss runs the job, which must succeed and report exactly one loss, also as a finding.
func (w *mirrorWorld) expectLoss(kind cursorcheck.Kind) cursorcheck.Loss {
	w.t.Helper()
	r := w.run(outcome.Done)
	if len(r.Losses) != 1 || r.Losses[0].Kind != kind || len(r.Findings) != 1 {
		w.t.Fatalf("got the losses %v and the findings %v, want one of the kind %s:\n%s", r.Losses, r.Findings, kind, w.log)
	}
	return r.Losses[0]
}

// loseHost deletes the state and the spools.
func (w *mirrorWorld) loseHost() {
	w.loseState()
	w.spool = w.t.TempDir()
}

func TestEmptiedMirrorIsCopied(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "between runs", func(w *mirrorWorld) {
		w.sync()
		w.editMirror("orders", truncate)
		if r := w.sync("it was emptied or recreated"); r.Rows != 2 {
			w.t.Errorf("the copy of two rows reports %d", r.Rows)
		}

		w.editMirror("orders", truncate)
		trade(w)
		w.loseState()
		w.sync("it was emptied or recreated")
		w.expectUpToDate()
	})

	eachLayout(t, byLog, "while a run reads", func(w *mirrorWorld) {
		w.sync()
		trade(w)
		w.command(func(e *pipeline.Engine, p plan.Plan) {
			e.OnRecord = func(_ *runstate.State, r runstate.Record) {
				if r.Begun != nil {
					w.editMirror("orders", truncate)
				}
			}
			w.expect(e.Run(w.context(), p, "", 0), outcome.Done)
		})
		w.sync("it was emptied or recreated")
	})

	eachLayout(t, byLog, "after a killed run has applied its rows", func(w *mirrorWorld) {
		w.sync()
		trade(w)
		w = w.killedAfter(func(r runstate.Record) bool { return r.Finished != nil })
		w.editMirror("orders", truncate)
		w.sync("it was emptied or recreated")
	})
}

func TestMirrorThatItsSourceEmptiesIsNotCopied(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "deleted", func(w *mirrorWorld) {
		w.sync()
		w.source.Delete("orders", row{"id": "1"})
		w.source.Delete("orders", row{"id": "2"})
		w.sync()

		w.loseState()
		w.expectUpToDate()
	})
}

func TestEmptiedUpsertIsAFinding(t *testing.T) {
	t.Parallel()
	eachLayout(t, byCursor, "repaired", func(w *mirrorWorld) {
		w.sync()
		w.editMirror("orders", truncate)
		w.expectLoss(cursorcheck.Emptied)

		// Neither new rows nor a new host hide it.
		trade(w)
		w.expectLoss(cursorcheck.Emptied)
		w.loseHost()
		w.expectLoss(cursorcheck.Emptied)

		w.moveTo(plan.StartBeginning)
		w.sync()
		w.expectUpToDate()
	})

	eachLayout(t, byCursor, "hidden by a retracted run", func(w *mirrorWorld) {
		w.sync()
		before, _ := w.mirror.Table("orders")
		w.editMirror("orders", truncate)
		trade(w)

		w = w.killedAfter(isDecision)
		w.editMirror("orders", func(table *memtable.Table) { table.Rows = before.Rows[:1] })
		w.loseHost()
		w.expectLoss(cursorcheck.Emptied)
	})

	eachLayout(t, byCursor, "accepted", func(w *mirrorWorld) {
		w.sync()
		w.editMirror("orders", truncate)
		w.expectLoss(cursorcheck.Emptied)

		w.moveTo(plan.CurrentPosition)
		w.expectUpToDate()
	})
}

var byAppendingCursor = load{"appending cursor", byCursor.job, byAppend.to}

func TestDrainedTableIsNoFinding(t *testing.T) {
	t.Parallel()
	eachLayout(t, byAppendingCursor, "drained", func(w *mirrorWorld) {
		w.run(outcome.Done)
		w.editMirror("orders", truncate)
		w.expectUpToDate()
	})
}

func TestUpsertThatLosesItsHostReadsAgain(t *testing.T) {
	t.Parallel()
	eachLayout(t, byCursor, "lost host", func(w *mirrorWorld) {
		for range 2 { // without and with an earlier position
			trade(w)
			w = w.killedAfter(isDecision)
			w.loseHost()

			w.sync("reads them again")
			w.expectUpToDate()
		}
	})
}

func TestRowsDeclaredLostStayAFinding(t *testing.T) {
	t.Parallel()
	eachLayout(t, byAppendingCursor, "declared lost", func(w *mirrorWorld) {
		w.run(outcome.Done)
		w.source.Insert("orders", row{"id": "3", "code": "c", "version": "3"})
		w = w.killedAfter(isDecision)
		w.loseHost()

		stopped := w.run(outcome.NeedsIntervention, "--as lost")
		run := runstate.Token(strings.Fields(stopped.Next.String())[2])
		w.command(func(e *pipeline.Engine, _ plan.Plan) {
			e.ResolveAll(w.context(), run, "", runstate.AsLost, "test")
		})

		w.loseHost()
		w.expectLoss(cursorcheck.DeclaredLost)
		loss := w.expectLoss(cursorcheck.DeclaredLost)

		w.moveTo(loss.After)
		w.run(outcome.Done)
		w.checkRows()
		w.expectUpToDate()
	})
}
