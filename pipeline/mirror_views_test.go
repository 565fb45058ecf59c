package pipeline_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// viewColumns gives the mirror of orders the view "report" of some columns. Without any, it drops the view.
func (w *mirrorWorld) viewColumns(names ...string) {
	must(w.t, w.mirror.Edit("orders", func(t *memtable.Table) {
		t.Views = map[string][]string{}
		for _, name := range names {
			t.Views[name] = []string{"report"}
		}
	}))
}

func TestViewDefersAWidening(t *testing.T) {
	for _, l := range []load{byLog, byCursor, byReplace, byUpsert} {
		for _, policy := range []string{"evolve", "follow", "postpone"} {
			t.Run(l.name+"/"+policy, func(t *testing.T) {
				w := newShop(t, l)
				failure := outcome.BadData
				if policy == "postpone" {
					w.job["on_table_error"] = policy
					failure = outcome.NeedsIntervention
				} else {
					w.job["on_schema_change"] = policy
				}
				w.sync()

				w.viewColumns("total")
				w.source.Alter("orders", logtest.Retype("total int64"))
				for range 2 {
					trade(w)
					w.run(outcome.Done, "column total stays int32 instead of int64", "report")
					w.checkRows()
				}
				if w.copies() > 0 {
					t.Errorf("every run copies the table:\n%s", w.log)
				}

				w.source.Update("orders", row{"id": "1"}, row{"total": "5000000000", "version": "100"})
				for range 2 {
					r := w.run(failure)
					if strings.Count(r.Error, "(report). To widen it, drop each view") != 1 {
						t.Errorf("the error does not name the view once: %s", r.Error)
					}
				}

				w.viewColumns()
				w.sync()
			})
		}
	}
}

// expectLeftover runs the job, and checks whether it reports the column code of orders.
func (w *mirrorWorld) expectLeftover(want bool) {
	w.t.Helper()
	r := w.run(outcome.Done)
	got := slices.ContainsFunc(r.Findings, func(f health.Finding) bool {
		return f.Kind == health.LeftoverColumn && strings.HasSuffix(f.Cause, ": code")
	})
	if got != want {
		w.t.Fatalf("the findings are %v, want a leftover column: %t\n%s", r.Findings, want, w.log)
	}
}

func TestLeftoverColumnIsAFinding(t *testing.T) {
	for _, l := range []load{byLog, byReplace, byUpsert} {
		for _, alone := range []bool{false, true} {
			t.Run(fmt.Sprint(l.name, "/alone=", alone), func(t *testing.T) {
				w := newShop(t, l)
				w.keyed = l.name != byLog.name
				if alone {
					w.onlyTable("orders")
				}
				w.sync()

				w.viewColumns("code")
				w.source.Alter("orders", logtest.DropColumn("code"))
				trade(w)
				w.expectLeftover(true)
				w.expectLeftover(true) // an idle run
				w.loseState()
				w.expectLeftover(true)
				w.source.Insert("items", row{"id": "90", "version": "90"})
				w.expectLeftover(true)
				trade(w)
				w.expectLeftover(true)

				w.viewColumns()
				trade(w)
				w.expectLeftover(false)
				w.expectLeftover(false)
				w.checkEqual()
			})
		}
	}
}

func TestDroppedColumnNeedsNoDeferredWidening(t *testing.T) {
	for _, l := range []load{byLog, byCursor, byReplace, byUpsert} {
		t.Run(l.name, func(t *testing.T) {
			w := newShop(t, l)
			w.sync()

			w.viewColumns("total")
			w.source.Alter("orders", logtest.Retype("total int64"))
			trade(w)
			w.run(outcome.Done, "column total stays int32 instead of int64")

			w.source.Alter("orders", logtest.DropColumn("total"))
			w.source.Insert("orders", row{"id": "90", "code": "new", "version": "900"})
			w.run(outcome.Done)
		})
	}
}

func TestColumnThatIsKeptOnPurposeIsNoFinding(t *testing.T) {
	for name, test := range map[string]struct {
		load   load
		policy string
	}{
		"a mirror that evolves": {byLog, "evolve"},
		"an upserted table":     {byCursor, "follow"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newShop(t, test.load)
			w.job["on_schema_change"] = test.policy
			w.sync()

			w.viewColumns("code")
			w.source.Alter("orders", logtest.DropColumn("code"))
			trade(w)
			w.expectLeftover(false)
		})
	}
}
