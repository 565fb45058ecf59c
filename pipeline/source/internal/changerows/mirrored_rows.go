package changerows

import (
	"bytes"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// maxKeptBytes limits the memory for the keys of all tables that foreign keys act on.
const maxKeptBytes = 256 << 20

// mirroredRows tracks the key columns of a table's rows at the current point in the log, so that the
// actions of foreign keys can be repeated on them. Those rows are the ones in the table's mirror,
// overlaid with the window's changes so far.
//
// It reads the changes back from the spool, where the builder stores them, and only once a foreign
// key acts on the table. Where the rows cannot be known, its methods return a doubt.
type mirroredRows struct {
	builder *Builder
	table   *Captured
	layout  *Layout // the layout of the changes that delete and update add
	links   []*link // the table's usable foreign keys, which index its changed rows
	problem error   // why the rows cannot be known, or nil

	// These are the tracked columns. Those that identify a row come first, followed by those that
	// foreign keys use or refer to.
	columns     []string
	fields      []int       // each column's index in table.Fields
	collations  []Collation // each column's collation
	identityLen int         // the number of leading columns that identify a row

	changed       map[string][][]byte // the latest values of each changed row, by identity; nil if deleted
	truncated     bool                // the window has truncated the table, so no mirrored row is left
	chunk, offset int                 // how far the spool has been read
	vector        columnar.Vector     // scratch space for canonical
}

// newMirroredRows chooses the columns to track for the table t, which the foreign keys know by the
// given name. If the table's rows cannot be tracked, the result's problem says why.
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

	// Track each of those columns once, provided that the mirror has it unchanged and can search it.
	for _, column := range slices.Concat(identifying, linked) {
		at := indexOf(all, column)
		if at < 0 || slices.Contains(m.fields, at) {
			continue
		}
		if !t.Verbatim(all[at]) || !canSearch(t.Fields[at].Type.Kind) {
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

// canSearch reports whether a mirror can be searched for values of a kind.
func canSearch(k columnar.Kind) bool {
	isInteger := columnar.Int8 <= k && k <= columnar.Uint64
	others := []columnar.Kind{columnar.String, columnar.Binary, columnar.Decimal, columnar.Date, columnar.Timestamp, columnar.TimestampTZ}
	return isInteger || slices.Contains(others, k)
}

// searchBy returns a function that finds the mirror's rows by the given tracked columns. The rows
// that it finds have all tracked columns. With loosely, it also finds the values that the source's
// collations take for equal.
func (m *mirroredRows) searchBy(ctx context.Context, by []string, loosely bool) (changes.FindFunc, error) {
	var q features.Query
	for i, name := range m.columns {
		q.Columns = append(q.Columns, stage.QueryColumn{
			Name:      name,
			Kind:      m.table.Fields[m.fields[i]].Type.Kind,
			Collation: m.collations[i].Name,
		})
	}

	for _, name := range by {
		at := indexOf(m.columns, name)
		column := q.Columns[at]
		column.Loose = loosely && m.collations[at].Loose
		q.By = append(q.By, column)
	}

	return m.builder.request.Mirrors.Search(ctx, m.table.Table.Ref, q)
}

// canonical is Canonical for a value of m.columns[column].
func (m *mirroredRows) canonical(column int, text []byte) ([]byte, error) {
	text, err := Canonical(&m.vector, m.table.Fields[m.fields[column]].Type, text)
	if err != nil {
		return nil, doubt("the column " + m.columns[column] + " has a value that cannot be searched")
	}
	return text, nil
}

// Canonical returns a copy of a value in a form that is the same whether the value comes from the
// source or from a mirror. NULL, strings and bytes stay as they are. It overwrites scratch.
func Canonical(scratch *columnar.Vector, t columnar.Type, text []byte) ([]byte, error) {
	if text == nil || t.Kind.Spans() {
		return bytes.Clone(text), nil
	}

	// Parse and format the value, to remove differences in notation.
	if t.Kind == columnar.TimestampTZ {
		t.Kind = columnar.Timestamp
	}
	scratch.Reset(t)
	if err := scratch.Parse(t, text); err != nil {
		return nil, err
	}
	return scratch.Append(nil, t, 0)
}

// keep returns the identity and a canonical copy of a row, given its tracked columns. It counts the
// copy toward maxKeptBytes, and returns a doubt once that limit is exceeded.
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

// identity encodes the columns that identify a row as a map key.
func (m *mirroredRows) identity(row Values) string {
	var key []byte
	for _, text := range row.Texts[:m.identityLen] {
		key = sqldb.AppendCell(key, text)
	}
	return string(key)
}

// catchUp applies the table's changes that were spooled since the last call.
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

		// The last chunk is still growing, so the next call continues within it.
		if m.chunk == len(spooled.chunks) {
			m.offset = len(data)
			return nil
		}
		m.chunk++
		m.offset = 0
	}
}

// apply records one spooled change in m.changed, and passes a written row on to the links. tuple has
// a cell for each of the table's fields.
func (m *mirroredRows) apply(k kind, tuple []Cell) error {
	if k == kindRange {
		return doubt("it has lost the rows of a partition")
	}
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

	// The previous row of an update counts as deleted. The new row follows as a change of its own.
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

// forget makes rows count as deleted in later searches, without adding a change to the window.
func (m *mirroredRows) forget(rows []Values) {
	for _, row := range rows {
		m.changed[m.identity(row)] = nil
	}
}

// cells expands a row of tracked columns to a cell for each of the table's fields. The untracked
// fields get the kind others, which is Null or Unchanged.
func (m *mirroredRows) cells(row Values, others byte) []Cell {
	cells := slices.Repeat([]Cell{{Kind: others}}, len(m.table.Fields))
	for i, text := range row.Texts {
		cells[m.fields[i]] = cellOf(text)
	}
	return cells
}

// delete adds the deletion of a row to the window.
func (m *mirroredRows) delete(row Values) { m.builder.Delete(m.layout, m.cells(row, Null)) }

// update adds the update of a row to the window. The untracked columns are marked as unchanged, so
// the mirror keeps their values.
func (m *mirroredRows) update(before, after Values) {
	m.builder.updateStored(m.layout, m.cells(before, Null), m.cells(after, Unchanged))
}

// checkUpdate returns a doubt if an update with only the tracked columns is not enough for the
// table, because generated columns may change with them or the job needs another column's value.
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
