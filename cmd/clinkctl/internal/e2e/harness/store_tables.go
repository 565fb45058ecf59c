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
	Run   func(flags ...string) Result // the command run, with whatever reaches the store
	Files func() map[string][]byte     // by name below To, read without the backend
}

// ExportShop takes a database through two nights, a repeated key and a correction, and then exports
// it as single files.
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

	w.ExecShop(`delete from orders where id = 1`)
	w.LoseState()
	run(dated, "2", nil)
	run(dated, "2", night("2", "id 2"), "--overwrite")

	run("/flat/{table}.csv", "3", map[string]string{"flat/orders.csv": "id 2", "flat/new.csv": "id 9"}, "--exclude-tables", "empty,?a*")
}
