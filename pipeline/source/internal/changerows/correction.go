package changerows

import (
	"bytes"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// correction makes a copy exact if its snapshot has only some of the transactions at the end of the
// window. The copy leaves out the keys that those change, and adds their last rows instead.
type correction struct {
	key  []string          // column names
	last map[string][]Cell // by the key's cells; nil for a deleted row
}

// maxCorrectionBytes limits the memory of all corrections. Another snapshot is cheaper than a bulk update.
const maxCorrectionBytes = 32 << 20

// NewCorrector returns a builder whose changes correct the copies of their tables, after StartCorrection.
// A table diverges if they cannot, as with any change if it has no key. It need not be closed.
func NewCorrector() *Builder { return &Builder{corrects: true, diverged: map[string]string{}} }

// StartCorrection gives the table an empty correction. Its copy must then be read as one part.
func (t *Captured) StartCorrection(key []string) {
	t.correction = &correction{key: key, last: map[string][]Cell{}}
}

// DiscardCorrection undoes StartCorrection.
func (t *Captured) DiscardCorrection() { t.correction = nil }

// correct adds a change to its table's correction.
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

func appendKey(key, text []byte) []byte {
	if text == nil { // a key is never NULL
		text = []byte{}
	}
	return sqldb.AppendCell(key, text)
}

func (t *Captured) fieldIndex(name string) int {
	return slices.IndexFunc(t.Fields, func(f sqldb.Field) bool { return f.Name == name })
}

// fieldsOf copies the cells of a change, in the order of the table's fields.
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

// rows returns those that the copy adds.
func (c *correction) rows() (rows [][]Cell) {
	for _, key := range slices.Sorted(maps.Keys(c.last)) {
		if row := c.last[key]; row != nil {
			rows = append(rows, row)
		}
	}
	return rows
}

// fieldsToRead adds the key to the fields of a copy if they lack it, and returns where it is.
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

// withoutKeys is the rows of a snapshot that a correction does not replace.
type withoutKeys struct {
	sqldb.Rows
	replaced map[string][]Cell
	columns  []int // the indexes of the key's cells in a row
	key      []byte
}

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

func (r *withoutKeys) isReplaced(row []byte) bool {
	r.key = r.key[:0]
	for _, column := range r.columns {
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
