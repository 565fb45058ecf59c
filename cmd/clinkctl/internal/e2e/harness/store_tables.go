package harness

import (
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	_ "modernc.org/sqlite" // the database/sql driver
)

// ShopFlags returns the flags that select all tables of the database that ExecShop writes.
func (w *Workspace) ShopFlags() []string {
	return []string{"--from", "sqlite://" + w.Path("shop.db"), "--from-tables", "*"}
}

// ExecShop runs statements in the workspace's SQLite database.
func (w *Workspace) ExecShop(statements string) {
	w.T.Helper()
	db, err := sql.Open("sqlite", w.Path("shop.db")+"?_pragma=synchronous(OFF)")
	if err == nil {
		_, err = db.Exec(statements)
		err = errors.Join(err, db.Close())
	}
	if err != nil {
		w.T.Fatal(err)
	}
}

// LoseState deletes the state directory.
func (w *Workspace) LoseState() {
	w.T.Helper()
	if err := os.RemoveAll(w.Path("state")); err != nil {
		w.T.Fatal(err)
	}
}

// TableStore is an empty directory of a file store.
type TableStore struct {
	To    string
	Call  func(command string, flags ...string) Result // adds whatever reaches the store
	Files func() map[string][]byte                     // by name below To, read without the backend
}

// Run calls the command run.
func (s TableStore) Run(flags ...string) Result { return s.Call("run", flags...) }

// ExportShop takes a database through two nights, a repeated key and a correction, and then exports
// it as single files. A loader follows the directories.
func (w *Workspace) ExportShop(s TableStore) {
	w.T.Helper()
	const odd = "%2Ea%2Fb%3Ac größe+%25"
	w.ExecShop(`create table orders(id int); create table empty(id int); create table ".a/b:c größe+%"(id int);
		insert into orders values (1); insert into ".a/b:c größe+%" values (7)`)
	want := map[string]string{}
	run := func(to, key string, added map[string]string, flags ...string) {
		w.T.Helper()
		s.Run(slices.Concat(w.ShopFlags(), []string{"--to", s.To + to, "--format", "csv", "--key", key}, flags)...).Exits(0, "")
		got := map[string]string{}
		for name, data := range s.Files() {
			if strings.Contains(name, ".clinkctl/") || path.Ext(name) != ".csv" {
				continue
			}
			if dir, file := path.Split(name); strings.HasPrefix(file, "sub") {
				name = dir
			}
			got[name] += strings.Join(strings.Fields(string(data)), " ")
		}
		maps.Copy(want, added)
		if !maps.Equal(got, want) {
			w.T.Fatalf("after key %s %v\n got %q\nwant %q", key, flags, got, want)
		}
	}
	night := func(key, orders string) map[string]string {
		return map[string]string{fmt.Sprintf("orders/dt=%s/", key): orders, fmt.Sprintf("empty/dt=%s/", key): "id", fmt.Sprintf("%s/dt=%s/", odd, key): "id 7"}
	}
	const dated = "/{table}/dt={key}/"
	run(dated, "1", night("1", "id 1"))

	w.ExecShop(`insert into orders values (2); create table new(id int); insert into new values (9)`)
	want["new/dt=2/"] = "id 9"
	run(dated, "2", night("2", "id 1 2"))

	loaded := w.loadShop(s, 3+4)

	w.ExecShop(`delete from orders where id = 1`)
	w.LoseState()
	run(dated, "2", nil)
	run(dated, "2", night("2", "id 2"), "--overwrite")
	for _, h := range w.loadShop(s, 4) {
		if second := loaded[len(loaded)-1].Run; !slices.Equal(h.Replaces, []string{second}) {
			w.T.Errorf("table %s replaces %q, want %s", h.Table, h.Replaces, second)
		}
	}
	w.loadShop(s, 0)

	run("/flat/{table}.csv", "3", map[string]string{"flat/orders.csv": "id 2", "flat/new.csv": "id 9"}, "--exclude-tables", "empty,?a*")
}

// loadShop runs a loader, and checks that it gets a number of tables, whose files exist.
func (w *Workspace) loadShop(s TableStore, tables int) []Handover {
	w.T.Helper()
	handed := s.Call("load", s.To+"/", "--loader", "w", "--quiet", "--", "cat").Exits(0, "").Handovers()
	if len(handed) != tables {
		w.T.Fatalf("the loader got %+v, want %d tables", handed, tables)
	}

	files := s.Files()
	for _, h := range handed {
		if len(h.Files) != 1 || len(h.Columns) != 1 || files[strings.TrimPrefix(h.Files[0], s.To+"/")] == nil {
			w.T.Errorf("the loader got %+v, want one column and one file below %s", h, s.To)
		}
	}
	return handed
}
