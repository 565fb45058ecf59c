package pipeline_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// loseLog discards unread changes of a job that may copy after a gap.
func loseLog(w *mirrorWorld) {
	nextWindow(w)
	w.source.Purge()
	w.job["on_log_gap"] = "copy"
}

func TestGapIsBridgedByOneCopy(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"follow", "fail"} {
		eachLayout(t, byLog, policy, func(w *mirrorWorld) {
			loseLog(w)
			w.job["on_schema_change"] = policy
			w.sync("copying all tables again", "erases the rows that only the mirror has")

			trade(w)
			w.syncWithoutScan()
		})
	}
}

func TestGapOfRestoredSourceStops(t *testing.T) {
	w := newShop(t, byLog)
	backup := w.source.Clone()
	trade(w)
	loseLog(w)

	w.source = backup
	w.run(outcome.NeedsIntervention, "was restored", "--resync")
}

func TestGapDoesNotReplaceRowsOfOthers(t *testing.T) {
	w := newShop(t, byLog)
	loseLog(w)
	foreign, _ := w.mirror.Table("items")
	must(t, w.mirror.Create("parts", foreign))
	before := w.mirrored("parts")

	w.source.Create("parts", "id int32 key", "name string", "version int64 not null")
	w.stale["parts"] = true
	w.run(outcome.NeedsIntervention, "already has rows")
	w.checkRows()
	w.expectRows("parts", before...)
}

func TestTablePostponedAtGapIsCopiedLater(t *testing.T) {
	w := newShop(t, byLog)
	w.job["on_table_error"] = "postpone"
	loseLog(w)
	w.mirror.SetFault("orders", memtable.RejectsRows)
	w.stale["orders"] = true
	w.run(outcome.NeedsIntervention, "copying all tables again")
	w.checkRows()

	w.mirror.SetFault("orders", 0)
	delete(w.stale, "orders")
	w.sync("it was postponed")
}

func TestGapDuringCopyWaitsForNextCommand(t *testing.T) {
	w := newLargeShop(t)
	w.job["on_log_gap"] = "copy"
	results, _ := w.trySteps(atStep(2, func() {
		w.source.Delete("big", row{"id": "1"})
		trade(w)
		w.source.Purge()
	}))
	w.expect(results, outcome.NeedsIntervention, "The next run copies all tables by itself")

	if steps := w.syncInSteps(undisturbed); steps < 4 {
		t.Errorf("the copy took %d steps", steps)
	}
}
