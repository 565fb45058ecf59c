package changerows

import (
	"bytes"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// correction makes the copy of a table agree with the end of the window when the copy's snapshot has
// only some of the window's last transactions. The copy leaves out the rows whose keys those
// transactions change, and adds the last logged version of each instead.
type correction struct {
	key  []string          // the names of the key's columns
	last map[string][]Cell // the last version of each changed row, by encoded key; nil if it was deleted
}

// maxCorrectionBytes limits the memory of all corrections. Taking another snapshot is cheaper than
// correcting for a bulk update.
const maxCorrectionBytes = 32 << 20

// NewCorrector returns a builder whose changes correct the copies of their tables. Each table needs
// a call of StartCorrection first. A table is marked as diverged if its copy cannot be corrected, as
// after any change to a table without a key. The builder need not be closed.
func NewCorrector() *Builder { return &Builder{corrects: true, diverged: map[string]string{}} }

// StartCorrection gives the table an empty correction. Its copy must then be read as one part.
func (t *Captured) StartCorrection(key []string) {
	t.correction = &correction{key: key, last: map[string][]Cell{}}
}

// DiscardCorrection undoes StartCorrection.
func (t *Captured) DiscardCorrection() { t.correction = nil }

// correct records a change as the last version of its row in the table's correction. If the copy
// cannot be corrected, it marks the table as diverged instead.
func (b *Builder) correct(l *Layout, k kind, row []Cell) {
	t := l.table
	switch {
	case k == kindTruncate:
		b.Diverge(t, "it was truncated")
	case len(t.correction.key) == 0:
		b.Diverge(t, "it has no primary key")
	case l.lacksColumns:
		b.Diverge(t, "its columns have changed")
	case b.correctionBytes > maxCorrectionBytes:
		b.Diverge(t, "a large transaction has just committed")
	}
	if b.HasDiverged(t) {
		return
	}

	var key []byte
	for _, name := range t.correction.key {
		key = appendKey(key, row[l.sources[t.fieldIndex(name)]].Text)
	}

	// A delete, or the previous row of an update, leaves no row under its key.
	var kept []Cell
	if k == kindInsert || k == kindAfter {
		kept = l.fieldsOf(row)
	}
	t.correction.last[string(key)] = kept

	const overhead = 64
	b.correctionBytes += overhead + len(key)
	for _, c := range kept {
		b.correctionBytes += overhead + len(c.Text)
	}
}

// appendKey appends the value of one column to an encoded key, as used in correction.last.
func appendKey(key, text []byte) []byte {
	if text == nil { // a key is never NULL, so nil is an empty value
		text = []byte{}
	}
	return sqldb.AppendCell(key, text)
}

// fieldIndex returns the index of the table's field with the given name, or -1.
func (t *Captured) fieldIndex(name string) int {
	return slices.IndexFunc(t.Fields, func(f sqldb.Field) bool { return f.Name == name })
}

// fieldsOf copies the cells of a change, in the order of the table's fields. A field that the layout
// does not take from the change is NULL.
func (l *Layout) fieldsOf(row []Cell) []Cell {
	cells := make([]Cell, len(l.sources))
	for i, source := range l.sources {
		cells[i].Kind = Null
		if source >= 0 {
			cells[i] = Cell{Kind: row[source].Kind, Text: bytes.Clone(row[source].Text)}
		}
	}
	return cells
}

// rows returns the rows to add to the copy: the last version of each changed row that still exists,
// in the order of the encoded keys.
func (c *correction) rows() (rows [][]Cell) {
	for _, key := range slices.Sorted(maps.Keys(c.last)) {
		if row := c.last[key]; row != nil {
			rows = append(rows, row)
		}
	}
	return rows
}

// fieldsToRead appends to the fields of a copy any key columns that they lack, taken from all of the
// table's fields. columns has the index of each key column in the result.
func (c *correction) fieldsToRead(fields, all []sqldb.Field) (_ []sqldb.Field, columns []int) {
	for _, name := range c.key {
		hasName := func(f sqldb.Field) bool { return f.Name == name }
		if !slices.ContainsFunc(fields, hasName) {
			fields = append(fields, all[slices.IndexFunc(all, hasName)])
		}
		columns = append(columns, slices.IndexFunc(fields, hasName))
	}
	return fields, columns
}

// withoutKeys filters the rows of a snapshot, leaving out those that a correction replaces or
// deletes.
type withoutKeys struct {
	sqldb.Rows
	replaced map[string][]Cell // correction.last
	columns  []int             // the indexes of the key's cells in a row
	key      []byte            // scratch space for isReplaced
}

// Append implements sqldb.Rows. It appends the next row that is not replaced.
func (r *withoutKeys) Append(data []byte) ([]byte, error) {
	start := len(data)
	for {
		var err error
		data, err = r.Rows.Append(data[:start])
		if err != nil || !r.isReplaced(data[start:]) {
			return data, err
		}
	}
}

// isReplaced reports whether the correction has the key of an encoded row.
func (r *withoutKeys) isReplaced(row []byte) bool {
	r.key = r.key[:0]
	for _, column := range r.columns {
		// Cells vary in length, so walk from the start of the row to the column.
		var cell []byte
		var offset uint32
		for range column + 1 {
			cell, _, offset = sqldb.NextCell(row, offset)
		}
		r.key = appendKey(r.key, cell)
	}

	_, found := r.replaced[string(r.key)]
	return found
}
