package pipeline_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

const (
	maskedValue = "hunter2"
	lostMask    = "the masked column pw is missing"
)

// addAccounts adds a table that has maskedValue in a column.
func (w *mirrorWorld) addAccounts(table, column string) {
	w.source.Create(table, "id int32 key", column+" string", "version int64 not null")
	w.source.Insert(table, row{"id": "1", column: maskedValue, "version": "1"})
}

// writeMasked updates the first row of a table with maskedValue.
func (w *mirrorWorld) writeMasked(table, column string) {
	w.source.Update(table, row{"id": "1"}, row{column: maskedValue, "version": fmt.Sprint(10 + w.source.Position())})
}

// newMaskedShop returns a shop with two more tables, whose column pw the job excludes.
func newMaskedShop(t *testing.T, l load) *mirrorWorld {
	t.Parallel()
	w := newShop(t, l)
	w.addAccounts("users", "pw")
	w.addAccounts("admins", "pw")
	w.job["select"] = "* EXCLUDE (pw)"
	return w
}

func eachMaskedShop(t *testing.T, test func(*mirrorWorld)) {
	for _, l := range []load{byLog, byCursor} {
		t.Run(l.name, func(t *testing.T) { test(newMaskedShop(t, l)) })
	}
}

// runMasked is run, and fails if maskedValue has reached the mirror.
func (w *mirrorWorld) runMasked(code outcome.Code, phrases ...string) outcome.Result {
	w.t.Helper()
	r := w.run(code, phrases...)
	for table := range w.source.Tables() {
		if rows := fmt.Sprint(w.mirrored(table)); strings.Contains(rows, maskedValue) {
			w.t.Fatalf("table %s publishes the masked value: %s", table, rows)
		}
	}
	return r
}

func TestMaskAppliesWhereItsColumnExists(t *testing.T) {
	eachMaskedShop(t, func(w *mirrorWorld) {
		w.job["select"] = "* EXCLUDE (pw) REPLACE (upper(name) AS name)"
		w.runMasked(outcome.Done)
		w.expectRows("users", "id:1 version:1")
		w.expectRows("items", "id:1 name:NUT version:1", "id:2 name:BOLT version:2")

		w.addAccounts("users_backup", "PW")
		w.source.Alter("orders", logtest.AddColumn("pw string"))
		w.writeMasked("orders", "pw")
		w.source.Alter("users", logtest.RenameColumn("pw", "Pw"))
		w.writeMasked("users", "Pw")
		w.runMasked(outcome.Done)
		w.expectRows("users_backup", "id:1 version:1")

		if r := w.runMasked(outcome.Done); !r.UpToDate {
			w.t.Error("an idle run has committed")
		}
	})
}

func TestMaskThatNoTableHasStopsTheJob(t *testing.T) {
	w := newMaskedShop(t, byLog)
	w.job["on_table_error"] = "postpone"
	w.job["select"] = "* EXCLUDE (name, pwd)"
	w.runMasked(outcome.Usage, "none of the job's tables has the column pwd;")
}

func TestNewMaskCopiesOnlyItsTables(t *testing.T) {
	w := newMaskedShop(t, byLog)
	delete(w.job, "select")
	w.sync()

	w.job["select"] = "* EXCLUDE (pw)"
	w.runMasked(outcome.Done)
	if w.copies() != 2 {
		t.Errorf("%d tables were copied, want 2:\n%s", w.copies(), w.log)
	}
}

func TestMaskWhoseNameIsReusedStopsItsTable(t *testing.T) {
	eachMaskedShop(t, func(w *mirrorWorld) {
		w.runMasked(outcome.Done)

		// The second time, the column is the table's last.
		masks := "pw"
		for _, name := range []string{"old_pw", "older_pw"} {
			w.source.Alter("users", logtest.RenameColumn("pw", name), logtest.AddColumn("pw string"))
			w.writeMasked("users", "pw")
			w.loseState()
			w.runMasked(outcome.Usage, "the masked column pw follows a new one", "the new column "+name)

			masks += ", " + name
			w.job["select"] = "* EXCLUDE (" + masks + ")"
			w.runMasked(outcome.Done)
		}

		w.source.Alter("users", logtest.AddColumn("note string"))
		w.runMasked(outcome.Done)
	})
}

func TestRenamedMaskKeepsItsTablePostponed(t *testing.T) {
	eachMaskedShop(t, func(w *mirrorWorld) {
		w.job["on_table_error"] = "postpone"
		w.runMasked(outcome.Done)

		w.source.Alter("users", logtest.RenameColumn("pw", "secret"))
		w.writeMasked("users", "secret")
		for range 3 {
			trade(w)
			w.loseState()
			w.runMasked(outcome.NeedsIntervention, "1 table is postponed: users", lostMask)
		}
		if w.job["incremental"] != nil {
			w.expect(w.try("users"), outcome.NeedsIntervention, lostMask)
			w.expect(w.try("*"), outcome.NeedsIntervention, lostMask)
		} else {
			w.from["exclude_tables"] = []any{"users"}
			w.moveTo("beginning")
			delete(w.from, "exclude_tables")
		}

		// Another masked column is not taken for the renamed one.
		w.source.Alter("users", logtest.AddColumn("pin string"))
		w.job["select"] = "* EXCLUDE (pw, pin)"
		w.runMasked(outcome.NeedsIntervention, lostMask)

		w.job["select"] = "* EXCLUDE (pw, pin, secret)"
		w.runMasked(outcome.Done)
		w.writeMasked("users", "secret")
		w.runMasked(outcome.Done)
	})
}

func TestDroppedMask(t *testing.T) {
	eachMaskedShop(t, func(w *mirrorWorld) {
		w.runMasked(outcome.Done)
		w.source.Alter("users", logtest.DropColumn("pw"))
		w.source.Update("users", row{"id": "1"}, row{"version": "9"})
		w.runMasked(outcome.Done)
		w.expectRows("users", "id:1 version:9")

		// Together with a new column, it looks like a rename.
		w.source.Alter("admins", logtest.DropColumn("pw"), logtest.AddColumn("note string"))
		w.addAccounts("guests", "pw")
		w.runMasked(outcome.Usage, lostMask, `unmasked: ["note"]`)

		w.job["unmasked"] = []any{"note"}
		w.source.Update("admins", row{"id": "1"}, row{"note": "x", "version": "99"})
		w.runMasked(outcome.Done)
		w.expectRows("admins", "id:1 note:x version:99")

		delete(w.job, "unmasked")
		w.runMasked(outcome.Done)
	})
}

func TestMaskFollowsANumberedColumn(t *testing.T) {
	eachMaskedShop(t, func(w *mirrorWorld) {
		w.source.ListsNumbers = true
		w.runMasked(outcome.Done)

		w.source.Alter("users", logtest.RenameColumn("pw", "old_pw"), logtest.AddColumn("pw string"), logtest.AddColumn("note string"))
		w.source.Alter("admins", logtest.RenameColumn("pw", "secret"))
		w.writeMasked("users", "old_pw")
		w.writeMasked("users", "pw")
		w.writeMasked("admins", "secret")
		w.runMasked(outcome.Done, "the masked column pw is now old_pw", "the masked column pw is now secret")

		w.source.Alter("admins", logtest.RenameColumn("secret", "hidden"))
		w.writeMasked("admins", "hidden")
		w.source.Update("users", row{"id": "1"}, row{"note": "x", "version": "99"})
		w.loseState()
		w.runMasked(outcome.Done)
		w.expectRows("users", "id:1 note:x version:99")
	})
}

func TestRenamedMaskIsNoticed(t *testing.T) {
	// Each case returns the table whose column pw is then renamed.
	for name, prepare := range map[string]func(*mirrorWorld) string{
		"evolve": func(w *mirrorWorld) string {
			w.job["on_schema_change"] = "evolve"
			w.runMasked(outcome.Done)
			return "users"
		},
		"gained while idle": func(w *mirrorWorld) string {
			w.runMasked(outcome.Done)
			w.source.Alter("items", logtest.AddColumn("pw string"))
			w.runMasked(outcome.Done)
			return "items"
		},
		"never exported": func(w *mirrorWorld) string {
			w.job["on_table_error"] = "postpone"
			w.setFault("users", unreadable)
			w.runMasked(outcome.NeedsIntervention)
			w.setFault("users", tableFault{})
			return "users"
		},
		"table renamed too": func(w *mirrorWorld) string {
			w.runMasked(outcome.Done)
			w.source.Rename("users", "people")
			return "people"
		},
		"beside another spelling": func(w *mirrorWorld) string {
			w.source.Alter("users", logtest.AddColumn("PW string"))
			w.runMasked(outcome.Done)
			return "users"
		},
		"masked by an entry before": func(w *mirrorWorld) string {
			delete(w.job, "select")
			w.job["tables"] = []any{settings{"match": "users,admins", "select": "* EXCLUDE (pw)"}}
			w.runMasked(outcome.Done)
			delete(w.job, "tables")
			w.job["select"] = "* EXCLUDE (pw)"
			return "users"
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachMaskedShop(t, func(w *mirrorWorld) {
				table := prepare(w)
				w.source.Alter(table, logtest.RenameColumn("pw", "secret"))
				w.writeMasked(table, "secret")

				code := outcome.Usage
				if w.job["on_schema_change"] == "follow" {
					w.job["on_table_error"] = "postpone"
					code = outcome.NeedsIntervention
				}
				for range 2 {
					w.loseState()
					w.runMasked(code, "table "+table+": "+lostMask)
				}
			})
		})
	}
}

func TestMaskRenamedDuringACopyInSteps(t *testing.T) {
	w := newMaskedShop(t, byLog)
	w.job["on_table_error"] = "postpone"
	w.runMasked(outcome.Done)

	// After one step, one of these is partly copied, and the other waits.
	w.job["commit"] = "checkpoint"
	w.job["step_bytes"] = rowsPerStep * logtest.PageBytes
	for _, table := range []string{"a", "b"} {
		w.addAccounts(table, "pw")
		for id := 2; id <= 4*rowsPerStep; id++ {
			w.source.Insert(table, row{"id": fmt.Sprint(id), "pw": maskedValue, "version": "1"})
		}
	}
	w = w.killedAfter(func(r runstate.Record) bool { return r.Ended != nil })
	w.expectRows("b")

	w.source.Alter("a", logtest.RenameColumn("pw", "secret"))
	w.source.Alter("b", logtest.RenameColumn("pw", "secret"))
	w.loseState()
	w.runMasked(outcome.NeedsIntervention, "2 tables are postponed: a, b", lostMask)

	w.job["select"] = "* EXCLUDE (pw, secret)"
	w.runMasked(outcome.Done)
}

func TestMaskedColumnAddedWhileARunStarts(t *testing.T) {
	w := newMaskedShop(t, byCursor)
	added := false
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if !added && strings.HasPrefix(op.Path, readingCalls+"source snapshot") {
			added = true
			w.source.Alter("items", logtest.AddColumn("pw string"), logtest.Fill("pw", func(logtest.Row) string { return maskedValue }))
		}
		return vfs.Fault{}
	})

	w.runMasked(outcome.Unavailable, "table items: the table gained the column pw")
	w.runMasked(outcome.Done)
}

func TestEntriesAndTheJobsMasks(t *testing.T) {
	w := newMaskedShop(t, byLog)
	w.job["tables"] = []any{
		settings{"match": "users,items", "where": "id = 1"},
		settings{"match": "admins", "columns": "id"},
	}
	w.runMasked(outcome.Done)
	w.expectRows("admins", "id:1")

	w.job["tables"] = []any{settings{"match": "items", "select": "* EXCLUDE (name, pw)"}}
	w.runMasked(outcome.Usage, `unknown column "pw"`)

	w.job["tables"] = []any{settings{"match": "users,items", "select": "*, 1 AS one"}}
	w.runMasked(outcome.Done)
	w.expectRows("users", "id:1 one:1 version:1")

	w.job["tables"] = []any{settings{"match": "users", "select": "id, pw, version"}}
	w.runMasked(outcome.Usage, "its select list names pw, which the job excludes")

	w.job["select"] = "* REPLACE (upper(pw) AS pw)"
	w.runMasked(outcome.Done)
	w.expectRows("users", "id:1 pw:HUNTER2 version:1")
}

func TestJobWithoutAPositionSkipsNoMask(t *testing.T) {
	w := newMaskedShop(t, byReplace)
	w.runMasked(outcome.Usage, `unknown column "pw"`, "only an incremental job")

	w.job["tables"] = []any{settings{"match": "users,admins", "select": w.job["select"]}}
	delete(w.job, "select")
	w.runMasked(outcome.Done)
}

// Putting the new name in place of the old one would publish the other table's column.
func TestRenamedMaskThatEveryTableHad(t *testing.T) {
	w := newMaskedShop(t, byLog)
	w.from["tables"] = []any{"users", "admins"}
	w.runMasked(outcome.Done)

	w.source.Alter("users", logtest.RenameColumn("pw", "secret"))
	w.runMasked(outcome.Usage, lostMask)

	w.job["select"] = "* EXCLUDE (pw, secret)"
	w.runMasked(outcome.Done)
}
