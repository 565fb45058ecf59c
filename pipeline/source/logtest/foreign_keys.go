package logtest

import (
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
)

// ForeignKey makes a column follow one of a parent table. As in InnoDB, the log omits what it does. It acts
// on updates too, and does not check that a parent exists.
type ForeignKey struct {
	Column, Parent, Referenced string
	SetsNull                   bool // instead of cascading
}

// AddForeignKey adds a key. A job takes it to have existed ever since its position.
func AddForeignKey(key ForeignKey) Alteration {
	return func(_ *Database, t *table) { t.keys = append(t.keys, key) }
}

// cascade applies the keys that refer to a changed row.
func (db *Database) cascade(parent string, e event) {
	for _, child := range slices.Sorted(maps.Keys(db.open.tables)) {
		for _, key := range db.open.tables[child].keys {
			was, wasSet := e.before[key.Referenced]
			now, isSet := e.after[key.Referenced]
			stays := isSet && now == was
			if key.Parent != parent || !wasSet || stays {
				continue
			}
			db.changeRows(child, Row{key.Column: was}, false, func(row Row) Row {
				switch {
				case key.SetsNull:
					delete(row, key.Column)
				case e.after == nil:
					return nil
				default:
					row[key.Column] = now
				}
				return row
			})
		}
	}
}

// cascades repeats what the keys have done in a window.
type cascades struct {
	*changerows.Cascades
	names map[int]tablename.Name // by table ID
}

// newCascades returns cascades that add their changes to rows. They cover the tables whose changes the
// window reads, or all tables.
func (b *batch) newCascades(rows *changerows.Builder, all bool) cascades {
	names := map[int]tablename.Name{}
	var keys []changerows.ForeignKey
	tables := b.snapshot.tables()
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		child := tablename.Name{Table: name}
		names[tables[name].id] = child
		for _, key := range tables[name].keys {
			action := changerows.Cascade
			if key.SetsNull {
				action = changerows.SetNull
			}
			keys = append(keys, changerows.ForeignKey{Child: child, Columns: []string{key.Column},
				Parent: tablename.Name{Table: key.Parent}, Referenced: []string{key.Referenced}, OnDelete: action, OnUpdate: action})
		}
	}
	followed := map[tablename.Name]*changerows.Captured{}
	for _, t := range b.tables {
		if t.follows || all {
			followed[names[t.state.ID]] = t.Captured
		}
	}
	exact := func(*changerows.Captured, string) changerows.Collation { return changerows.Collation{} }
	return cascades{changerows.NewCascades(rows, keys, followed, exact), names}
}

func (c cascades) follow(ctx context.Context, e event) error {
	valuesOf := func(row Row) changerows.Values {
		v := changerows.Values{Columns: e.table.names()}
		for _, name := range v.Columns {
			v.Texts = append(v.Texts, cellOf(row, name))
		}
		return v
	}
	name := c.names[e.table.id]
	switch {
	case e.before == nil:
		return nil
	case e.after == nil:
		return c.Deleted(ctx, name, []changerows.Values{valuesOf(e.before)})
	default:
		return c.Updated(ctx, name, valuesOf(e.before), valuesOf(e.after))
	}
}
