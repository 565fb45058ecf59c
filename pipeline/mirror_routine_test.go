package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// migrateRoutinely alters orders in each way that a mirror can repeat, with changes before and after.
func migrateRoutinely(w *mirrorWorld) {
	trade(w)
	w.source.Insert("orders", row{"id": "10", "code": "x", "version": "1"}, row{"id": "11", "code": "y", "version": "1"})
	w.source.Insert("orders", row{"id": "20", "code": "z", "total": "5", "version": "1"})
	w.source.Alter("orders",
		logtest.RenameColumn("total", "sum"), logtest.AddDefault("note string not null", "none"), logtest.TruncatePartition("id", 10, 20))
	w.source.Insert("orders", row{"id": "11", "code": "c", "sum": "7", "note": "new", "version": "2"})

	w.migrate = func(mirror memtable.Table, r row) {
		if _, isAltered := columnar.Numbers(mirror.Columns)["note"]; !isAltered || r["note"] != "" {
			return
		}
		r["note"] = "none"
		if total, hasValue := r["total"]; hasValue {
			r["sum"] = total
			delete(r, "total")
		}
	}
}

// syncCopying is sync for a run that must copy a number of tables again.
func (w *mirrorWorld) syncCopying(tables int, phrases ...string) {
	w.t.Helper()
	w.sync(phrases...)
	if w.copies() != tables {
		w.t.Fatalf("want %d copies:\n%s", tables, w.log)
	}
}

// killAfterAltering kills a run once it has altered a table, and deletes its state.
func (w *mirrorWorld) killAfterAltering() {
	w.t.Helper()
	var altered *mirrorWorld
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		e.OnRun = func(string) { altered = w.fork() }
		w.expect(e.Run(w.context(), p, "", 0), outcome.Done)
	})
	if !strings.Contains(w.log, "altered the table") {
		w.t.Fatalf("no table was altered:\n%s", w.log)
	}
	*w = *altered
	w.loseState()
}

func TestRoutineMigrationsNeedNoCopy(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*mirrorWorld){
		"in one window": migrateRoutinely,
		"after an idle commit": func(w *mirrorWorld) {
			w.source.Insert("items", row{"id": "9", "version": "1"})
			w.sync()
			migrateRoutinely(w)
		},
		"in a backlog": func(w *mirrorWorld) {
			w.job["step_bytes"] = 1
			migrateRoutinely(w)
		},
		"after an interruption": func(w *mirrorWorld) {
			migrateRoutinely(w)
			w.killAfterAltering()
		},
		"without changes": func(w *mirrorWorld) {
			w.source.Alter("orders", logtest.RenameColumn("total", "sum"), logtest.AddDefault("n int32", "0"))
		},
		"of the key": func(w *mirrorWorld) {
			trade(w)
			w.source.Alter("orders", logtest.RenameColumn("id", "number"))
		},
	} {
		eachLayout(t, byLog, name, func(w *mirrorWorld) {
			w.sync()
			prepare(w)
			w.syncCopying(0)

			w.source.Update("orders", row{"code": "b"}, row{"version": "50"})
			w.loseState()
			w.syncCopying(0)
		})
	}
}

func TestRoutineMigrationsPassAFilterAndAMask(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.onlyTable("orders")
	w.source.ListsNumbers = true
	w.job["where"] = "code <> 'a'"
	w.job["select"] = "* EXCLUDE (version)"
	w.run(outcome.Done)

	migrateRoutinely(w)
	w.run(outcome.Done)
	w.expectRows("orders", "code:b id:2 note:none", "code:c id:11 note:new sum:7", "code:z id:20 note:none sum:5")
	if w.copies() > 0 {
		t.Fatalf("the table was copied:\n%s", w.log)
	}
}

func TestDoubtfulMigrationsAreCopied(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*mirrorWorld){
		"the mirror has the column without its default": func(w *mirrorWorld) {
			w.editMirror("orders", addColumn("note"))
			w.source.Alter("orders", logtest.AddDefault("note string", "none"))
		},
		"an interrupted run has left another default": func(w *mirrorWorld) {
			w.source.Alter("orders", logtest.AddDefault("note string", "none"))
			w.killAfterAltering()
			w.source.Alter("orders", logtest.DropColumn("note"), logtest.AddColumn("note string"))
		},
		"an interrupted run has renamed a column that was then replaced": func(w *mirrorWorld) {
			w.source.Alter("orders", logtest.RenameColumn("total", "sum"))
			w.killAfterAltering()
			w.source.Alter("orders", logtest.DropColumn("sum"), logtest.AddColumn("sum int32"))
		},
		"the mirror has both names": func(w *mirrorWorld) {
			w.editMirror("orders", addColumn("sum"))
			w.source.Alter("orders", logtest.RenameColumn("total", "sum"))
		},
		"the mirror sorts the bound differently": func(w *mirrorWorld) {
			w.editMirror("orders", func(t *memtable.Table) { t.Columns[3].Type = columnar.Type{Kind: columnar.String} })
			w.source.Alter("orders", logtest.TruncatePartition("version", 2, 10))
		},
		"the table has no key": func(w *mirrorWorld) {
			w.source.Alter("orders", logtest.SetKey())
			w.sync()
			w.source.Alter("orders", logtest.TruncatePartition("id", 2, 10))
		},
	} {
		parallel(t, func(t *testing.T) {
			w := newShop(t, byLog)
			w.sync()
			prepare(w)
			w.syncCopying(1)
			w.syncCopying(0)
		}, name)
	}
}

func TestRenameThatIsUndoneAfterAnInterruption(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.sync()
	w.source.Alter("orders", logtest.RenameColumn("total", "sum"))
	w.killAfterAltering()

	w.source.Alter("orders", logtest.RenameColumn("sum", "total"))
	w.run(outcome.Done, "column total was dropped or renamed")
	w.checkRows()
}

func TestCopiedTableIsRenamedToo(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.sync()
	w.source.Alter("orders", logtest.RenameColumn("total", "sum"), logtest.Fill("code", constant("x")))
	w.syncCopying(1, "RENAME COLUMN total TO sum")
}

func TestRoutineMigrationKeepsAnUnfinishedCopy(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.addLargeTable(4 * rowsPerStep)
	w.syncInSteps(atStep(2, func() {
		w.source.Update("big", row{"id": "1"}, row{"id": "0"})
		w.source.Alter("big", logtest.AddDefault("flag int32", "1"), logtest.TruncatePartition("id", 2, 3*rowsPerStep))
	}))
	if w.copies() > 0 {
		t.Fatalf("the copy has started over:\n%s", w.log)
	}
}
