//go:build linux

package compat

// These fixtures have the notes of a loader.

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

const loadArgs = "load orders.yaml --loader warehouse --state absent -- "

// handedExport is what a loader's command is told about an export.
type handedExport struct {
	Run, Key, Table string
	Replaces        []string
}

// load runs the loader with a command that succeeds, and returns what that was handed.
func (w *workspace) load() []handedExport {
	w.write("handed.json", "")
	w.ok(loadArgs + "tee -a handed.json")
	return w.handed("handed.json")
}

func (w *workspace) handed(file string) (all []handedExport) {
	for values := json.NewDecoder(strings.NewReader(w.read(file))); values.More(); {
		var export handedExport
		check(w.t, values.Decode(&export))
		all = append(all, export)
	}
	return all
}

// The release loaded the keys a and b, which loaded.json lists. It then overwrote a, exported c, and
// failed to load the new a.
func TestLoaderContinuesAfterAFailure(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		w := restore(t, release, "loader-failed")
		w.run(1, "status --check orders.yaml --state absent")
		replaced := w.handed("loaded.json")[0].Run

		got := w.load()
		if len(got) != 2 || got[0].Key != "a" || got[1].Key != "c" {
			t.Fatalf("the loader got %+v, want the keys a and c", got)
		}
		if !slices.Equal(got[0].Replaces, []string{replaced}) {
			t.Errorf("the key a replaces %v, want %s", got[0].Replaces, replaced)
		}

		if again := w.load(); len(again) > 0 {
			t.Errorf("the next load got %+v", again)
		}
		w.ok("status --check orders.yaml")
	})
}

// The release loaded one table of a run, which loaded.json has, and failed to load the next.
func TestLoaderContinuesWithinARun(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		w := restore(t, release, "loader-tables")

		var tables []string
		for _, export := range append(w.handed("loaded.json"), w.load()...) {
			tables = append(tables, export.Table)
		}
		slices.Sort(tables)
		if want := []string{"items", "orders", "unused"}; !slices.Equal(tables, want) {
			t.Errorf("the loader got the tables %v, want %v", tables, want)
		}
	})
}
