package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

func (w *mirrorWorld) expectUpToDate() {
	w.t.Helper()
	if r := w.run(outcome.Done); !r.UpToDate || len(r.Losses) > 0 {
		w.t.Fatalf("the run has exported %d rows, and reports the losses %v:\n%s", r.Rows, r.Losses, w.log)
	}
}

func TestCursorIsReadAgainAfterAMigration(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"evolve", "follow"} {
		eachLayout(t, byCursor, policy, func(w *mirrorWorld) {
			w.job["on_schema_change"] = policy
			w.run(outcome.Done)
			w.source.Delete("orders", row{"id": "2"})
			w.source.Alter("orders", logtest.AddColumn("status int32"), logtest.Fill("status", constant("1")))
			w.editMirror("orders", addColumn("status")) // as a killed run leaves it
			w.run(outcome.Done, "copying the table again, because column status is new")
			w.expectRows("orders", "code:a id:1 status:1 total:10 version:1", "code:b id:2 version:2")
			w.expectUpToDate()

			w.source.Alter("orders", logtest.Retype("total string"), logtest.Fill("total", constant("010")))
			if policy == "evolve" {
				w.run(outcome.BadData, "follow")
				w.job["on_schema_change"] = "follow"
			}
			w.run(outcome.Done)
			w.expectRows("orders", "code:a id:1 status:1 total:010 version:1", "code:b id:2 version:2")
		})
	}
}

func TestCursorSeesMigrationsThatKeepNamesAndTypes(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"evolve", "follow"} {
		eachLayout(t, byCursor, policy, func(w *mirrorWorld) {
			w.job["on_schema_change"] = policy
			w.run(outcome.Done)
			for _, migration := range [][]logtest.Alteration{
				alter(logtest.Fill("total", constant("7"))),
				alter(logtest.DropColumn("total"), logtest.AddColumn("total int32")),
			} {
				w.source.Alter("orders", migration...)
				w.loseState()
				w.run(outcome.Done, "copying the table again")
				w.checkRows()
			}

			// A table that is built anew every night looks like this, so only follow reads it again.
			rows := w.source.Tables()["orders"].Rows
			w.source.Drop("orders")
			w.source.Create("orders", "id int32 key", "code string not null", "version int64 not null", "total int32")
			w.source.Insert("orders", rows...)
			if policy == "follow" {
				w.run(outcome.Done, "copying the table again")
			}
			w.expectUpToDate()
		})
	}
}

func TestDroppedColumnIsNoLossOfACursor(t *testing.T) {
	w := newShop(t, byCursor)
	w.sync()
	w.source.Alter("orders", logtest.DropColumn("total"))
	for range 2 {
		if r := w.run(outcome.Done); len(r.Losses) > 0 || strings.Contains(w.log, "missed") {
			t.Fatalf("the run reports the losses %v:\n%s", r.Losses, w.log)
		}
	}
}

// The table would keep each row under its old and its new key. The operator migrates or empties it.
func TestUnmatchedKeyStopsACursor(t *testing.T) {
	t.Parallel()
	retype := alter(logtest.Retype("id string"), logtest.Fill("id", func(r row) string { return "u" + r["id"] }))
	retypeMirror := func(table *memtable.Table) {
		table.Columns[0].Type = columnar.Type{Kind: columnar.String}
		for _, r := range table.Rows {
			r["id"] = "u" + r["id"]
		}
	}
	rename := alter(logtest.RenameColumn("id", "uid"))
	for _, c := range []struct {
		name, policy string
		migration    []logtest.Alteration
		remedy       func(*memtable.Table)
	}{
		{"retyped", "follow", retype, retypeMirror},
		{"renamed", "follow", rename, renameColumn("id", "uid")},
		{"renamed", "evolve", rename, renameColumn("id", "uid")},
	} {
		for name, empties := range map[string]bool{"migrated": false, "emptied": true} {
			parallel(t, func(t *testing.T) {
				w := newShop(t, byCursor)
				w.job["on_schema_change"] = c.policy
				w.sync()
				w.source.Alter("orders", c.migration...)
				w.run(outcome.Usage, "as the source's migration did")
				w.editMirror("orders", c.remedy)
				if empties {
					w.editMirror("orders", func(table *memtable.Table) { table.Rows = nil })
				}
				w.sync()
			}, c.name, c.policy, name)
		}
	}
}
