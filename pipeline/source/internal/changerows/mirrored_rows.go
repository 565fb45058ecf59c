package changerows

import (
	"bytes"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// maxKeptBytes limits the memory for the keys of all tables that foreign keys act on.
const maxKeptBytes = 256 << 20

// mirroredRows is the keys of a table's rows at the window's present place. It reads the window's changes
// back from the spool, and only once a foreign key acts on the table.
type mirroredRows struct {
	builder *Builder
	table   *Captured
	layout  *Layout
	links   []*link
	problem error // why the rows are not known

	// The columns that identify a row come first, and then those of foreign keys.
	columns     []string
	fields      []int // their indexes among the table's
	collations  []Collation
	identityLen int

	changed       map[string][][]byte // by identity; nil for a deleted row
	truncated     bool                // none of the mirror's rows is left
	chunk, offset int                 // how far the spool has been read
	vector        columnar.Vector
}

func newMirroredRows(
	b *Builder, t *Captured, name tablename.Name, keys []ForeignKey, collation func(*Captured, string) Collation,
) *mirroredRows {
	m := &mirroredRows{builder: b, table: t, changed: map[string][][]byte{}}
	var all, identifying, linked []string
	for _, f := range t.Fields {
		all = append(all, f.Name)
		if t.Needs.Previous(f.Name) {
			identifying = append(identifying, f.Name)
		}
	}
	for _, key := range keys {
		if key.Child == name && key.Doubt == "" {
			linked = append(linked, key.Columns...)
		}
		if key.Parent == name && key.Doubt == "" {
			linked = append(linked, key.Referenced...)
		}
	}
	for _, column := range slices.Concat(identifying, linked) {
		at := indexOf(all, column)
		if at < 0 || slices.Contains(m.fields, at) {
			continue
		}
		if !t.Needs.Verbatim(all[at]) || !canSearch(t.Fields[at].Type.Kind) {
			continue
		}
		m.columns = append(m.columns, all[at])
		m.fields = append(m.fields, at)
		m.collations = append(m.collations, collation(t, all[at]))
	}
	m.layout = NewLayout(t, all)
	m.identityLen = len(identifying)
	switch why := t.Needs.Unsearchable(); {
	case why != "":
		m.problem = doubt(why)
	case b.request.Mirrors == nil:
		m.problem = doubt("its mirror does not have its rows yet")
	default:
		m.problem = requireColumns(m.columns, identifying)
	}
	return m
}

func canSearch(k columnar.Kind) bool {
	isInteger := columnar.Int8 <= k && k <= columnar.Uint64
	others := []columnar.Kind{columnar.String, columnar.Binary, columnar.Decimal, columnar.Date, columnar.Timestamp, columnar.TimestampTZ}
	return isInteger || slices.Contains(others, k)
}

// searchBy prepares to find the mirror's rows by some of the columns.
func (m *mirroredRows) searchBy(ctx context.Context, by []string) (changes.FindFunc, error) {
	var q features.Query
	for i, name := range m.columns {
		q.Columns = append(q.Columns, features.QueryColumn{
			Name:      name,
			Kind:      m.table.Fields[m.fields[i]].Type.Kind,
			Collation: m.collations[i].Name,
		})
	}
	for _, name := range by {
		at := indexOf(m.columns, name)
		column := q.Columns[at]
		column.Loose = m.collations[at].Loose
		q.By = append(q.By, column)
	}
	return m.builder.request.Mirrors.Search(ctx, m.table.Table.Ref, q)
}

// canonical returns a copy of a column's value that is the same whether it comes from the log or a mirror.
func (m *mirroredRows) canonical(column int, text []byte) ([]byte, error) {
	t := m.table.Fields[m.fields[column]].Type
	if text == nil || t.Kind.Spans() {
		return bytes.Clone(text), nil
	}
	if t.Kind == columnar.TimestampTZ {
		t.Kind = columnar.Timestamp
	}
	m.vector.Reset(t)
	err := m.vector.Parse(t, text)
	if err == nil {
		text, err = m.vector.Append(nil, t, 0)
	}
	if err != nil {
		return nil, doubt("the column " + m.columns[column] + " has a value that cannot be searched")
	}
	return text, nil
}

// keep returns a canonical copy of a row, and a text that identifies it.
func (m *mirroredRows) keep(texts [][]byte) (identity string, row Values, err error) {
	const rowOverhead, valueOverhead = 128, 48
	row = Values{m.columns, make([][]byte, len(texts))}
	m.builder.keptBytes += rowOverhead
	for i, text := range texts {
		row.Texts[i], err = m.canonical(i, text)
		if err != nil {
			return "", row, err
		}
		m.builder.keptBytes += valueOverhead + len(text)
	}
	if m.builder.keptBytes > maxKeptBytes {
		return "", row, doubt("too many rows have changed to keep their keys in memory")
	}
	return m.identity(row), row, nil
}

func (m *mirroredRows) identity(row Values) string {
	var key []byte
	for _, text := range row.Texts[:m.identityLen] {
		key = sqldb.AppendCell(key, text)
	}
	return string(key)
}

// catchUp reads the changes that were spooled since its last call.
func (m *mirroredRows) catchUp() error {
	if m.builder.HasDiverged(m.table) {
		return doubt("it needs a copy anyway")
	}
	spooled := &m.table.rows
	var tuple []Cell
	for {
		data, err := m.builder.spool.chunk(spooled, m.chunk, nil)
		if err != nil {
			return err
		}
		for left := data[m.offset:]; len(left) > 0; {
			kind := parseHeader(left).kind
			tuple, left = ParseTuple(tuple, left[headerBytes:])
			if err := m.apply(kind, tuple); err != nil {
				return err
			}
		}
		if m.chunk == len(spooled.chunks) { // it is still growing
			m.offset = len(data)
			return nil
		}
		m.chunk++
		m.offset = 0
	}
}

func (m *mirroredRows) apply(k kind, tuple []Cell) error {
	if k == kindTruncate {
		m.truncated = true
		clear(m.changed)
		return nil
	}
	texts := make([][]byte, len(m.fields))
	for i, field := range m.fields {
		texts[i] = tuple[field].Text
	}
	identity, row, err := m.keep(texts)
	if err != nil {
		return err
	}
	if k == kindDelete || k == kindBefore {
		m.changed[identity] = nil
		return nil
	}
	m.changed[identity] = row.Texts
	for _, l := range m.links {
		l.indexChanged(identity, row)
	}
	return nil
}

// forget makes some rows count as deleted.
func (m *mirroredRows) forget(rows []Values) {
	for _, row := range rows {
		m.changed[m.identity(row)] = nil
	}
}

// cells returns a row for the layout. The columns that are not known get a kind.
func (m *mirroredRows) cells(row Values, others byte) []Cell {
	cells := slices.Repeat([]Cell{{Kind: others}}, len(m.table.Fields))
	for i, text := range row.Texts {
		cells[m.fields[i]] = Cell{Kind: Present, Text: text}
		if text == nil {
			cells[m.fields[i]].Kind = Null
		}
	}
	return cells
}

func (m *mirroredRows) delete(row Values) { m.builder.Delete(m.layout, m.cells(row, Null)) }

func (m *mirroredRows) update(before, after Values) {
	m.builder.Update(m.layout, m.cells(before, Null), m.cells(after, Unchanged))
}

// checkUpdate returns why the table cannot take updates that have only the known columns.
func (m *mirroredRows) checkUpdate() error {
	if m.table.Generates {
		return doubt("it has generated columns")
	}
	for _, f := range m.table.Fields {
		if m.table.Needs.Value(f.Name) && !slices.Contains(m.columns, f.Name) {
			return doubt("its updates need the value of the column " + f.Name)
		}
	}
	return nil
}
