package pipeline_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// parallel runs a subtest whose name has several parts.
func parallel(t *testing.T, test func(*testing.T), name ...string) {
	t.Run(strings.Join(name, "/"), func(t *testing.T) {
		t.Parallel()
		test(t)
	})
}

// eachLayout runs a test with a job of all tables of newShop, and with one of orders alone.
func eachLayout(t *testing.T, l load, name string, test func(*mirrorWorld)) {
	parallel(t, func(t *testing.T) { test(newShop(t, l)) }, name, l.name, "many")
	parallel(t, func(t *testing.T) {
		w := newShop(t, l)
		w.onlyTable("orders")
		test(w)
	}, name, l.name, "one")
}

func constant(value string) func(row) string { return func(row) string { return value } }

// migration changes the table orders of newShop, and adds a row that only the new definition allows.
type migration struct {
	name  string
	alter []logtest.Alteration
	row   row
}

func alter(all ...logtest.Alteration) []logtest.Alteration { return all }

func (m migration) apply(w *mirrorWorld) {
	w.source.Alter("orders", m.alter...)
	w.source.Insert("orders", m.row)
}

var migrations = []migration{
	{"added column", alter(logtest.AddColumn("note string")), row{"id": "3", "code": "c", "version": "3", "note": "n"}},
	{"added default", alter(logtest.AddColumn("note string not null"), logtest.Fill("note", constant("n"))), row{"id": "3", "code": "c", "version": "3", "note": "m"}},
	{"dropped column", alter(logtest.DropColumn("total")), row{"id": "3", "code": "c", "version": "3"}},
	{"renamed column", alter(logtest.RenameColumn("total", "sum")), row{"id": "3", "code": "c", "version": "3", "sum": "1"}},
	{"wider number", alter(logtest.Retype("total int64")), row{"id": "3", "code": "c", "version": "3", "total": "5000000000"}},
	{"number to text", alter(logtest.Retype("total string")), row{"id": "3", "code": "c", "version": "3", "total": "007"}},
	{"text to number", alter(logtest.Retype("code int32 not null"), logtest.Fill("code", constant("5"))), row{"id": "3", "code": "7", "version": "3"}},
	{"nullable", alter(logtest.Retype("code string")), row{"id": "3", "version": "3"}},
	{"longer key", alter(logtest.SetKey("id", "code")), row{"id": "1", "code": "c", "version": "3"}},
}

func TestFollowTakesTheSourcesDefinition(t *testing.T) {
	t.Parallel()
	for _, l := range []load{byLog, byReplace, byUpsert} {
		for _, m := range migrations {
			eachLayout(t, l, m.name, func(w *mirrorWorld) {
				w.keyed = l.name != byLog.name // so that the destination has its history
				w.sync()
				m.apply(w)
				w.loseState()
				w.sync()
				w.source.Update("orders", row{"version": "2"}, row{"version": "4"})
				w.sync()
				if strings.Contains(w.log, "altered the table") || w.copies() > 0 {
					w.t.Fatalf("a night without a migration:\n%s", w.log)
				}
			})
		}
	}
}

// outcomes has what the first run after a migration does under the policies fail, add, evolve and follow. That is
// its exit code if it fails. Otherwise it has "loaded" the new rows or "copied" the table again, and the rows equal
// the source's, unless they keep the "stale" values of a dropped column.
var outcomes = map[string]map[string]string{
	byLog.name: {
		"added column":   "64 loaded loaded loaded",
		"added default":  "64 copied copied copied",
		"dropped column": "64 64 stale loaded",
		"renamed column": "64 64 copied loaded",
		"wider number":   "65 65 copied copied",
		"number to text": "65 65 65 copied",
		"text to number": "copied copied copied copied",
		"nullable":       "64 64 loaded loaded",
		"longer key":     "64 64 64 copied",
	},
	byCursor.name: {
		"added column":   "64 copied copied copied",
		"added default":  "64 copied copied copied",
		"dropped column": "64 64 stale stale",
		"renamed column": "64 64 copied copied",
		"wider number":   "65 65 copied copied",
		"number to text": "65 65 65 copied",
		"text to number": "copied copied copied copied",
		"nullable":       "64 64 loaded loaded",
		"longer key":     "64 64 64 64",
	},
	byReplace.name: {
		"added column":   "64 loaded loaded loaded",
		"added default":  "64 loaded loaded loaded",
		"dropped column": "64 64 loaded loaded",
		"renamed column": "64 64 loaded loaded",
		"wider number":   "65 65 loaded loaded",
		"number to text": "65 65 65 loaded",
		"text to number": "loaded loaded loaded loaded",
		"nullable":       "64 64 loaded loaded",
		"longer key":     "65 65 65 loaded",
	},
}

func TestPoliciesAfterAMigration(t *testing.T) {
	t.Parallel()
	for _, l := range []load{byLog, byCursor, byReplace} {
		for _, m := range migrations {
			parallel(t, func(t *testing.T) {
				var got []string
				for _, policy := range []string{"fail", "add", "evolve", "follow"} {
					w := newShop(t, l)
					w.job["on_schema_change"] = policy
					got = append(got, w.outcomeOf(m))
				}
				if got, want := strings.Join(got, " "), outcomes[l.name][m.name]; got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}, l.name, m.name)
		}
	}
}

// outcomeOf returns a word of outcomes. A run that fails must have changed no row.
func (w *mirrorWorld) outcomeOf(m migration) string {
	w.run(outcome.Done)
	before := w.source.Position()
	m.apply(w)
	code := outcome.WorstOf(w.try())
	switch {
	case code != outcome.Done:
		if diff := w.diffRows(before); diff != "" {
			w.t.Errorf("a run has exited %d, but changed rows:\n%s", code, diff)
		}
		return fmt.Sprint(int(code))
	case w.diffRows(w.source.Position()) != "":
		return "stale"
	case w.copies() > 0:
		return "copied"
	}
	return "loaded"
}

func TestFollowKeepsAppendedRows(t *testing.T) {
	w := newShop(t, byAppend)
	w.run(outcome.Done)
	w.source.Truncate("orders")
	w.source.Alter("orders", logtest.Retype("total string"), logtest.Retype("code int32"), logtest.DropColumn("version"))
	w.source.Insert("orders", row{"id": "3", "code": "7", "total": "007"})
	w.run(outcome.Done)
	w.expectRows("orders", "code:7 id:3 total:007", "code:a id:1 total:10 version:1", "code:b id:2 version:2")
}

func TestFollowKeepsTheUsersColumn(t *testing.T) {
	t.Parallel()
	for _, l := range []load{byLog, byReplace} {
		eachLayout(t, l, "dropped column", func(w *mirrorWorld) {
			w.sync()
			w.editMirror("orders", addColumn("theirs"))
			w.source.Alter("orders", logtest.DropColumn("total"))
			w.run(outcome.Done)
			w.checkRows()
			table, _ := w.mirror.Table("orders")
			if got := strings.Join(definition(table.Columns, table.Key), ", "); got != "code string not null, id int32 key, theirs int32, version int64 not null" {
				w.t.Fatalf("the table has %s", got)
			}
		})
	}
}

func TestFollowDropsObsoleteForeignKeys(t *testing.T) {
	t.Parallel()
	addFamily := func(parent, column string) func(*logtest.Database) {
		return func(db *logtest.Database) {
			db.Insert(parent, row{"id": "2", column: "2", "version": "2"})
			db.Insert("orders", row{"id": "2", "owner": "2", "version": "2"})
		}
	}
	cases := []struct {
		name, referenced string
		migrate, trade   func(*logtest.Database)
		loads            []load
	}{
		{"dropped child", "id", func(db *logtest.Database) { db.Drop("orders") },
			func(db *logtest.Database) { db.Update("users", nil, row{"id": "2"}) }, []load{byLog, byReplace}},
		{"renamed parent", "id", func(db *logtest.Database) { db.Rename("users", "people") },
			addFamily("people", "code"), []load{byLog, byReplace, byCursor}},
		{"renamed column", "code", func(db *logtest.Database) { db.Alter("users", logtest.RenameColumn("code", "number")) },
			addFamily("users", "number"), []load{byLog, byReplace, byCursor}},
	}
	for _, c := range cases {
		for _, l := range c.loads {
			parallel(t, func(t *testing.T) {
				w := newMirrorWorld(t, l)
				w.source.Create("users", "id int32 key", "code int32", "version int32")
				w.source.Create("orders", "id int32 key", "owner int32", "version int32")
				w.source.Insert("users", row{"id": "1", "code": "1", "version": "1"})
				w.source.Insert("orders", row{"id": "1", "owner": "1", "version": "1"})
				w.sync()
				w.editMirror("orders", func(table *memtable.Table) {
					table.ForeignKeys = []memtable.ForeignKey{{Column: "owner", Parent: "users", Referenced: c.referenced}}
				})
				c.migrate(w.source)
				w.run(outcome.Done, "DROP FOREIGN KEY")
				c.trade(w.source)
				w.run(outcome.Done)
				w.checkRows()
			}, c.name, l.name)
		}
	}
}

// A mirror is copied again by itself. Files would get all rows twice, so they wait for an operator.
func TestTableThatTheLogCannotFollow(t *testing.T) {
	t.Parallel()
	for reason, migrate := range map[string]func(*logtest.Database){
		"were rewritten": func(db *logtest.Database) { db.Alter("orders", logtest.Fill("total", constant("7"))) },
		"renamed or replaced": func(db *logtest.Database) {
			db.Alter("orders", logtest.DropColumn("total"), logtest.AddColumn("total int32"))
		},
		"has taken its name": func(db *logtest.Database) {
			db.Drop("orders")
			db.Create("orders", "id int32 key", "code string not null", "total int32", "version int64 not null")
		},
	} {
		eachLayout(t, byLog, reason+"/mirror", func(w *mirrorWorld) {
			w.job["on_schema_change"] = "add"
			w.run(outcome.Done)
			trade(w)
			migrate(w.source)
			w.run(outcome.Done, "copying a table again", reason)
			w.checkRows()
		})
		parallel(t, func(t *testing.T) {
			w := newShop(t, byLog)
			w.job["on_schema_change"] = "add"
			w.to = settings{"to": "/lake/{table}/"}
			w.run(outcome.Done)
			migrate(w.source)
			w.run(outcome.NeedsIntervention, reason, "--resync orders")
			w.expect(w.try("orders"), outcome.Done)
			if r := w.run(outcome.Done); !r.UpToDate {
				t.Fatalf("the run after the copy has exported %d rows", r.Rows)
			}
		}, reason, "files")
	}
}
