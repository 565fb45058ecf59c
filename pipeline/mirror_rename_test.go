package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// leaveOrdersOut makes the job's last commit one without that table.
func leaveOrdersOut(w *mirrorWorld) {
	w.sync()
	w.source.Insert("items", row{"id": "5", "version": "5"})
	w.sync()
}

func TestDroppedColumnOfAnIdleTableIsNoticed(t *testing.T) {
	const warning = `level=WARN msg="the source lacks some of the job's columns`
	for _, l := range []load{byLog, byCursor} {
		for _, policy := range []string{"fail", "add", "evolve", "follow"} {
			t.Run(l.name+"/"+policy, func(t *testing.T) {
				w := newShop(t, l)
				w.job["on_schema_change"] = policy
				leaveOrdersOut(w)
				w.source.Alter("orders", logtest.DropColumn("total"))
				if policy == "fail" || policy == "add" {
					w.run(outcome.Usage, "total is missing", "evolve")
					return
				}
				w.run(outcome.Done, warning)
				if l.name == byLog.name && policy == "follow" {
					w.checkEqual()
				}
				for _, table := range []string{"orders", "items", "orders"} {
					version := strings.Repeat("9", w.source.Position())[:min(w.source.Position(), 17)]
					w.source.Update(table, row{"id": "1"}, row{"version": version})
					w.run(outcome.Done)
					if strings.Contains(w.log, "level=WARN") {
						t.Fatalf("a later run warns:\n%s", w.log)
					}
				}
				if rows := w.mirrored("orders"); strings.Contains(rows[0], "total") {
					t.Fatalf("a changed row keeps the dropped value: %v", rows)
				}
			})
		}
	}
}

func TestColumnThatCannotBeDroppedStopsNothing(t *testing.T) {
	w := newShop(t, byLog)
	w.sync()
	w.mirror.SetFault("orders", memtable.RefusesAlter)
	w.source.Alter("orders", logtest.DropColumn("total"))
	w.run(outcome.Done, "the table keeps a column that its source has lost")
	w.mirror.SetFault("orders", memtable.NoFault)
	w.source.Update("orders", row{"id": "1"}, row{"version": "9"})
	w.sync()
}

func TestColumnRenamedInCaseOnly(t *testing.T) {
	for _, l := range []load{byLog, byReplace} {
		w := newShop(t, l)
		w.sync()
		w.source.Alter("items", logtest.RenameColumn("name", "Name"))
		w.sync()
		w.source.Alter("items", logtest.AddColumn("NAME string"))
		w.source.Update("items", row{"id": "1"}, row{"NAME": "other"})
		w.sync()
	}
}

func TestRenamedTableStaysListed(t *testing.T) {
	for _, l := range []load{byLog, byCursor, byReplace} {
		w := newShop(t, l)
		w.sync()
		w.source.Rename("items", "parts")
		w.sync("table items: it was renamed to parts")
		r := w.sync()
		if len(r.Stale) != 1 || r.Stale[0].State != "frozen" || r.Stale[0].Reason != "it was renamed to parts" || len(r.Findings) != 1 {
			t.Fatalf("%s: the stale tables are %+v, with the warnings %v", l.name, r.Stale, r.Warnings)
		}
		w.from["exclude_tables"] = []any{"items"}
		if r := w.sync(); r.Stale != nil {
			t.Fatalf("%s: an excluded table is stale: %+v", l.name, r.Stale)
		}
	}
}

func TestRequestedCopyTakesThePresentColumns(t *testing.T) {
	for _, policy := range []string{"fail", "evolve"} {
		w := newShop(t, byLog)
		w.job["on_schema_change"] = policy
		w.to = settings{"to": "/lake/{table}/", "format": "parquet"}
		w.run(outcome.Done)
		w.source.Alter("orders", logtest.Retype("total int64"), logtest.AddColumn("note string"))
		w.run(outcome.NeedsIntervention, "--resync orders")
		w.expect(w.try("orders"), outcome.Done)
		w.source.Update("orders", row{"id": "1"}, row{"total": "5000000000", "note": "large"})
		if r := w.run(outcome.Done); r.Rows == 0 {
			t.Fatalf("%s: the run after the copy has exported nothing", policy)
		}
	}
}
