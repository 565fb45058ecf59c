package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// newChain returns a world in which users have orders, those have notes, and notes have replies.
func newChain(t *testing.T) *mirrorWorld {
	w := newMirrorWorld(t, byLog)
	refer := func(child string, key logtest.ForeignKey) { w.source.Alter(child, logtest.AddForeignKey(key)) }
	w.source.Create("users", "id int32 key")
	w.source.Create("orders", "id int32 key", "buyer int32", "secret string")
	w.source.Create("notes", "id int32 key", "about int32", "up int32", "body string not null")
	refer("orders", logtest.ForeignKey{Column: "buyer", Parent: "users", Referenced: "id"})
	refer("notes", logtest.ForeignKey{Column: "about", Parent: "orders", Referenced: "id", SetsNull: true})
	refer("notes", logtest.ForeignKey{Column: "up", Parent: "notes", Referenced: "id"})
	for _, id := range []string{"1", "2"} {
		w.source.Insert("users", row{"id": id})
		w.source.Insert("orders", row{"id": id, "buyer": id, "secret": "s"})
		w.source.Insert("notes", row{"id": id, "about": id, "body": "b"})
	}
	return w
}

func (w *mirrorWorld) expectCopies(want ...string) {
	w.t.Helper()
	var got []string
	for line := range strings.Lines(w.log) {
		if strings.Contains(line, " table again, because") {
			got = append(got, strings.TrimSpace(line[strings.LastIndex(line, "=")+1:]))
		}
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("copied %q, want %q\n%s", got, want, w.log)
	}
}

func TestRandomCascadesNeedNoCopy(t *testing.T) {
	t.Parallel()
	w := newChain(t)
	w.sync()
	random := rand.New(rand.NewPCG(uint64(*seed), 1))
	for window := range 20 {
		w.job["step_bytes"] = []int{100, 1 << 20}[min(window%5, 1)]
		for range 30 {
			changeChain(w, random)
		}
		w.sync()
		w.expectCopies()
	}
}

// changeChain makes a random change among few keys, so that they come back within a window.
func changeChain(w *mirrorWorld, random *rand.Rand) {
	id := func() string { return fmt.Sprint(random.IntN(6)) }
	table, key := []string{"users", "orders", "notes"}[random.IntN(3)], id()
	values := map[string]row{"users": {}, "orders": {"buyer": id()}, "notes": {"about": id(), "up": id(), "body": id()}}[table]
	isFree := !slices.ContainsFunc(w.source.Tables()[table].Rows, func(r row) bool { return r["id"] == key })
	switch n := random.IntN(12); {
	case n == 0 && table != "users":
		w.source.Truncate(table)
	case isFree && n < 4 && table != "notes": // InnoDB refuses an update that cascades to its own table
		w.source.Update(table, row{"id": id()}, row{"id": key})
	case isFree:
		values["id"] = key
		w.source.Insert(table, values)
	case n < 6:
		w.source.Update(table, row{"id": key}, values)
	default:
		w.source.Delete(table, row{"id": key})
	}
}

func TestCascadesCopyWhatTheMirrorCannotTell(t *testing.T) {
	forTable := func(name, key string, value any) func(*mirrorWorld) {
		return func(w *mirrorWorld) {
			w.job["tables"] = []any{settings{"match": name, key: value}}
			w.stale[name] = true
		}
	}
	exclude := func(name string) func(*mirrorWorld) {
		return func(w *mirrorWorld) {
			w.from["exclude_tables"] = []any{name}
			w.stale[name] = true
		}
	}
	for name, c := range map[string]struct {
		configure func(*mirrorWorld)
		copied    []string
	}{
		"excluded first parent":  {exclude("users"), nil},
		"excluded link":          {exclude("orders"), []string{"notes"}},
		"filtered link":          {forTable("orders", "where", "id > 0"), []string{"notes", "orders"}},
		"excluded key column":    {forTable("orders", "select", "id, secret"), []string{"notes", "orders"}},
		"computed key column":    {forTable("orders", "select", "id, buyer + 1 AS buyer"), []string{"notes", "orders"}},
		"masked deleted column":  {forTable("orders", "select", "id, buyer, upper(secret) AS secret"), nil},
		"masked column of child": {forTable("notes", "select", "id, about, up, upper(body) AS body"), []string{"notes"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newChain(t)
			c.configure(w)
			w.sync()
			w.source.Delete("users", row{"id": "1"})
			w.sync()
			w.expectCopies(c.copied...)
			if rows := w.mirrored("orders"); len(rows) > 1 {
				t.Errorf("orders has %q", rows)
			}
		})
	}
}

func TestCascadeThroughAPostponedTable(t *testing.T) {
	t.Parallel()
	w := newChain(t)
	w.job["on_table_error"] = "postpone"
	w.sync()
	w.source.SetFault("orders", logtest.Unreadable)
	w.source.Delete("users", row{"id": "1"})
	w.stale["orders"] = true
	w.try()
	w.expectCopies("notes")
	w.checkRows()

	w.source.SetFault("orders", logtest.NoFault)
	clear(w.stale)
	w.sync()
}

func TestCascadesBesideForeignKeysOfTheMirror(t *testing.T) {
	t.Parallel()
	w := newChain(t)
	w.sync()
	must(t, w.mirror.Edit("orders", func(t *memtable.Table) {
		t.ForeignKeys = []memtable.ForeignKey{{Column: "buyer", Parent: "users", Referenced: "id"}}
	}))
	w.source.Delete("users", row{"id": "1"})
	w.sync()
	w.expectCopies()
	w.source.Update("users", row{"id": "2"}, row{"id": "3"})
	w.sync()
	w.expectCopies("orders")
}

func TestCascadesNeedAnIndexToBeFrequent(t *testing.T) {
	t.Parallel()
	w := newChain(t)
	w.sync()
	deleteUsers := func(n int) {
		for range n {
			w.source.Insert("users", row{"id": "9"})
			w.source.Delete("users", row{"id": "9"})
		}
	}
	w.mirror.SetFault("orders", memtable.RefusesAlter)
	deleteUsers(20)
	w.sync("cannot add the index")
	w.expectCopies()
	deleteUsers(21)
	w.sync("CREATE INDEX ON orders (buyer)")
	w.expectCopies("notes", "orders")

	w.mirror.SetFault("orders", memtable.NoFault)
	deleteUsers(21)
	w.run(outcome.Done, "adding an index")
	w.expectCopies()
}
