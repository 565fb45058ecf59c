package changerows

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// An outdated row of a mirror may refer to another parent than the source's row does. If the source then
// deletes that row with its parent, Cascades does not find it, and no slice removes it. So the sweep of
// a table with ON DELETE CASCADE also compares the foreign key's columns, and deletes the rows that
// differ. The slices restore them.

// chooseCompared sets the columns that a window of the sweep compares besides the key. A foreign key that
// was added since its first window is left out, because some rows were already swept without it.
func (c *Copy) chooseCompared() {
	c.next.Compared = nil
	if c.mirrored == nil {
		return
	}

	for _, column := range c.mirrored.columns {
		deletesBy := func(l *link) bool { return l.OnDelete == Cascade && indexOf(l.Columns, column) >= 0 }
		isNeeded := slices.ContainsFunc(c.mirrored.links, deletesBy) && !slices.Contains(c.Table.sourceKey(), column)
		if isNeeded && (c.Stored == nil || slices.Contains(c.Stored.Compared, column)) {
			c.next.Compared = append(c.next.Compared, column)
		}
	}
}

// mayKeepOutdated reports whether rows that an unfinished copy has swept may still have outdated values
// in some columns.
func (c *Copy) mayKeepOutdated(columns []string) bool {
	compared := slices.Concat(c.Table.sourceKey(), c.Stored.Compared)
	return c.Stored.InPlace && requireColumns(compared, columns) != nil
}

// isComparing reports whether the window may sweep the table by one of some columns. The sweep sees the
// mirror's rows as they were before the window, so it would not notice an update that was derived from
// an outdated value.
func (t *Captured) isComparing(columns []string) bool {
	isCompared := func(column string) bool { return indexOf(t.copy.Stored.Compared, column) >= 0 }
	return t.IsUnfinished() && t.copy.Stored.Sweeping && slices.ContainsFunc(columns, isCompared)
}

// outdated returns those keys of the table's mirrors whose rows the sweep must delete.
func (c *Copy) outdated(ctx context.Context, keys [][][]byte) ([][][]byte, error) {
	t, m := c.Table, c.mirrored
	key := t.sourceKey()
	if len(c.next.Compared) == 0 {
		return c.Slicer.Missing(ctx, t.fieldsNamed(key), keys)
	}

	// encode turns some columns of a row into a map key.
	var encodeErr error
	encode := func(row Values, columns []string) string {
		var encoded []byte
		for _, column := range columns {
			value, err := m.canonical(indexOf(m.columns, column), row.text(column))
			if err != nil {
				encodeErr = err
			}
			encoded = sqldb.AppendCell(encoded, value)
		}
		return string(encoded)
	}

	compared := slices.Concat(key, c.next.Compared)
	atSource := map[string]bool{}
	err := c.Slicer.(Rereader).Reread(ctx, t.fieldsNamed(key), keys, t.fieldsNamed(compared), func(texts [][]byte) {
		atSource[encode(Values{compared, texts}, compared)] = true
	})
	if err != nil {
		return nil, err
	}

	find, err := m.searchBy(ctx, key, false)
	if err != nil {
		return nil, err
	}
	agrees := map[string]bool{}
	err = findKeys(ctx, find, keys, func(texts [][]byte) error {
		if row := (Values{m.columns, texts}); atSource[encode(row, compared)] {
			agrees[encode(row, key)] = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	keys = slices.DeleteFunc(keys, func(texts [][]byte) bool { return agrees[encode(Values{key, texts}, key)] })
	return keys, encodeErr
}
