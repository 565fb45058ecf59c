package pipeline_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/columnar"
)

// checkEqual fails unless every table of the source has a mirror with its definition and its rows.
func (w *mirrorWorld) checkEqual() {
	w.t.Helper()
	w.checkRows()
	for name, want := range w.source.Tables() {
		got, _ := w.mirror.Table(name)
		if diff := cmp.Diff(definition(want.Columns, want.Key), definition(got.Columns, got.Key)); diff != "" && !w.stale[name] {
			w.t.Fatalf("the definition of %s differs (-source +mirror):\n%s\n%s", name, diff, w.log)
		}
	}
}

// checkRows is checkEqual without the definitions.
func (w *mirrorWorld) checkRows() {
	w.t.Helper()
	if diff := w.diffRows(w.source.Position()); diff != "" {
		w.t.Fatalf("the rows differ (-source +mirror):\n%s\n%s", diff, w.log)
	}
}

// checkNothingIsLost fails unless the mirror has one state of the source, from which the log still leads on.
func (w *mirrorWorld) checkNothingIsLost() {
	w.t.Helper()
	acknowledged := w.source.Acknowledged()
	for position := acknowledged; position <= w.source.Position(); position++ {
		if w.diffRows(position) == "" {
			return
		}
	}
	w.t.Fatalf("the mirror has no state of the source since the acknowledged position %d (-source then +mirror):\n%s",
		acknowledged, w.diffRows(acknowledged))
}

// diffRows compares the mirror with the source's tables at a position. It ignores tables that the source has
// dropped, since their mirrors stay.
func (w *mirrorWorld) diffRows(position int) string {
	then := w.source.TablesAt(position)
	want, got := map[string][]string{}, map[string][]string{}
	for name := range w.source.Tables() {
		if !w.stale[name] {
			want[name] = w.expected(name, then[name].Rows)
			got[name] = w.mirrored(name)
		}
	}
	if maps.EqualFunc(want, got, slices.Equal) {
		return ""
	}
	return cmp.Diff(want, got)
}

// mirrored returns the rows of a mirror's table, as sortedRows does.
func (w *mirrorWorld) mirrored(name string) []string {
	t, _ := w.mirror.Table(name)
	return sortedRows(t.Rows)
}

func (w *mirrorWorld) expectRows(name string, want ...string) {
	w.t.Helper()
	if got := w.mirrored(name); !slices.Equal(got, want) {
		w.t.Fatalf("%s has the rows %q, want %q\n%s", name, got, want, w.log)
	}
}

// copies returns how many tables the latest command has said that it copies again.
func (w *mirrorWorld) copies() int { return strings.Count(w.log, " table again, because") }

// sortedRows returns rows in the form "id:1 note:a".
func sortedRows(rows []row) (texts []string) {
	for _, r := range rows {
		texts = append(texts, strings.TrimSuffix(strings.TrimPrefix(fmt.Sprint(r), "map["), "]"))
	}
	slices.Sort(texts)
	return texts
}

// definition returns a table's columns as logtest.Database.Create takes them, sorted.
func definition(columns []columnar.Column, key []string) (texts []string) {
	for _, c := range columns {
		text := c.Name + " " + c.Type.String()
		if slices.Contains(key, c.Name) {
			text += " key"
		} else if c.Required {
			text += " not null"
		}
		texts = append(texts, text)
	}
	slices.Sort(texts)
	return texts
}

// expected returns some rows of a source table, which it may modify, as mirrored would.
func (w *mirrorWorld) expected(name string, rows []row) []string {
	if w.migrate != nil {
		mirror, _ := w.mirror.Table(name)
		for _, r := range rows {
			w.migrate(mirror, r)
		}
	}
	return sortedRows(rows)
}
