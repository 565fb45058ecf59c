package recordtest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// These laws are those of features.JointMirror.Search.

var idColumn = stage.QueryColumn{Name: "id", Kind: columnar.Int64}

// find returns the sorted rows that a search by one column visits.
func (m *mirrors) find(s features.Search, values ...string) (rows []string) {
	m.Helper()
	var wanted [][]byte
	for _, value := range values {
		wanted = append(wanted, []byte(value))
	}
	m.check(s.Find(m.ctx, [][][]byte{wanted}, func(row [][]byte) error {
		rows = append(rows, fmt.Sprintf("%s", row))
		return nil
	}))
	slices.Sort(rows)
	return rows
}

func searchFinds(d *database) {
	m := d.openMirrors()
	m.apply("children insert 7 1", "children insert 8 2", "children insert 9 1", "children insert 10 -", "children insert 11 3")
	m.check(m.LoadAll(m.ctx, m.loads(m.stageWindow("parents insert 1 1"))))
	v := stage.QueryColumn{Name: "v", Kind: columnar.Int32}
	q := features.Query{By: []stage.QueryColumn{v}, Columns: []stage.QueryColumn{idColumn, v}}
	uncommitted, err := m.tables[0].JointMirror.Search(m.ctx, q)
	m.check(err)
	if rows := m.find(uncommitted, "1"); rows != nil {
		m.Fatalf("found %q before the commit", rows)
	}
	for _, isIndexed := range []bool{false, true} {
		s, err := m.tables[1].JointMirror.Search(m.ctx, q)
		m.check(err)
		if (s.MissingIndex() == "") != isIndexed {
			m.Fatalf("the missing index is %q", s.MissingIndex())
		}
		if rows := m.find(s, "1", "3", "4"); !slices.Equal(rows, []string{"[11 3]", "[7 1]", "[9 1]"}) {
			m.Fatalf("found %q", rows)
		}
		if !isIndexed {
			m.check(s.AddIndex(m.ctx))
		}
	}
	for _, other := range []stage.QueryColumn{{Name: "v", Kind: columnar.String}, {Name: "w", Kind: columnar.Int64}} {
		_, err := m.tables[1].JointMirror.Search(m.ctx, features.Query{By: q.By, Columns: []stage.QueryColumn{other}})
		m.wantError(err, stage.ErrUnsearchable)
	}
}

// A mirror that lacks the collation may refuse instead.
func looseSearch(d *database) {
	m := d.openMirrorsOf("string")
	m.apply("children insert 1 ab", "children insert 2 AB", "children insert 3 áb", "children insert 4 ac")
	v := stage.QueryColumn{Name: "v", Kind: columnar.String, Collation: "utf8mb4_unicode_ci", Loose: true}
	s, err := m.tables[1].JointMirror.Search(m.ctx, features.Query{By: []stage.QueryColumn{v}, Columns: []stage.QueryColumn{idColumn}})
	if errors.Is(err, stage.ErrUnsearchable) {
		return
	}
	m.check(err)
	m.check(s.AddIndex(m.ctx))
	if rows := m.find(s, "aB"); !slices.Equal(rows, []string{"[1]", "[2]", "[3]"}) {
		m.Fatalf("found %q", rows)
	}
}
