package changerows

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// kindNames has the value of the stage.RowKind column for each kind of change.
var kindNames = [...][]byte{
	kindInsert:   []byte("insert"),
	kindDelete:   []byte("delete"),
	kindBefore:   []byte("update_before"),
	kindAfter:    []byte("update_after"),
	kindTruncate: []byte(changecolumn.Truncate),
	kindRange:    []byte(changecolumn.Truncate),
}

// Read implements sqldb.Database. It returns the table's changes from the log, followed by a copy of
// its rows if it is being copied. Only a copy queries the server.
func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (_ sqldb.Rows, err error) {
	rows := &changeRows{database: db, truncate: db.table.Truncates}
	rows.logged = spoolReader{spool: db.spool, rows: &db.table.rows}
	rows.repairs = spoolReader{spool: db.spool, rows: &db.table.repairs}

	// Separate the columns that change capture adds from the table's own.
	var own []sqldb.Field
	for _, f := range fields {
		if changes.IsAdded(f.Name) {
			rows.outputs = append(rows.outputs, output{name: f.Name})
			continue
		}
		out := output{column: slices.IndexFunc(db.own, func(o sqldb.Field) bool { return o.Name == f.Name })}
		if text, hasDefault := db.table.Migration.Defaults[f.Name]; hasDefault {
			out.initial = Cell{Kind: Present, Text: []byte(text)}
		}
		if db.Converter != nil {
			out.convert = db.Converter(f)
		}
		rows.outputs = append(rows.outputs, out)
		own = append(own, f)
	}

	if !db.Copies {
		return rows, nil
	}

	c := db.table.correction
	if c == nil || len(c.last) == 0 {
		rows.copy, err = db.readCopy(ctx, r, own)
		return rows, err
	}

	// The snapshot may have outdated versions of some rows. Skip those by their keys, and return the
	// correction's versions instead.
	own, key := c.fieldsToRead(own, db.own)
	all, err := db.readCopy(ctx, r, own)
	rows.copy = &withoutKeys{Rows: all, replaced: c.last, columns: key}
	rows.corrected = c.rows()
	return rows, err
}

// readCopy starts to read the rows that the window copies.
func (db *database) readCopy(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	if c := db.table.copy; c != nil && len(c.slice.Parts) > 1 {
		return sqldb.ReadMerged(ctx, db.Database, db.copied(r), c.slice.Parts, fields), nil
	}
	return db.Database.Read(ctx, db.copied(r), fields)
}

// output says where one field of the returned rows comes from.
type output struct {
	name    string      // the name of a column that change capture adds; "" for one of the table's own
	column  int         // the index of the table's own column in database.own
	convert ConvertFunc // converts that column's text from the log; may be nil
	initial Cell        // its value in the changes that precede it
}

// cellIn returns the value of one of the table's own columns in a change, which is empty for a truncate.
func (out *output) cellIn(tuple []Cell) Cell {
	switch {
	case len(tuple) == 0:
		return Cell{Kind: Null}
	case tuple[out.column].Kind == absent:
		return out.initial
	}
	return tuple[out.column]
}

// changeRows implements sqldb.Rows for a captured table. It returns, in this order: a truncate if
// the copy replaces earlier rows, the changes in the spool, the repairs of a copy in slices, the
// corrected rows of the copy, and the copy's other rows.
type changeRows struct {
	*database
	outputs   []output
	truncate  bool       // the truncate has yet to be returned
	copy      sqldb.Rows // nil without a copy
	corrected [][]Cell   // the corrected rows that have yet to be returned

	logged, repairs spoolReader
	tuple           []Cell // the current change, with a cell for each of the table's own fields
	scratch         []byte // the current row of the copy
}

// Append implements sqldb.Rows. The rows of a copy appear as inserts at the commit r.At.
func (r *changeRows) Append(data []byte) (_ []byte, err error) {
	copied := header{Commit: r.At, kind: kindInsert, sequence: changecolumn.Copied}
	if r.truncate {
		r.truncate = false
		r.tuple = nil
		return r.appendChange(data, header{Commit: r.At, kind: kindTruncate, sequence: changecolumn.BeforeCopy})
	}

	for _, spooled := range [...]*spoolReader{&r.logged, &r.repairs} {
		h, err := spooled.read(&r.tuple)
		if err == io.EOF {
			continue
		}
		if err != nil {
			return data, err
		}

		if spooled == &r.repairs {
			h.Commit = r.At
		}
		return r.appendChange(data, h)
	}

	if len(r.corrected) > 0 {
		r.tuple, r.corrected = r.corrected[0], r.corrected[1:]
		return r.appendChange(data, copied)
	}

	if r.copy == nil {
		return data, io.EOF
	}
	r.scratch, err = r.copy.Append(r.scratch[:0])
	if err != nil {
		return data, err
	}

	// The copied row has only the table's own cells, so insert the added columns among them.
	var offset uint32
	for _, out := range r.outputs {
		if out.name != "" {
			data = appendAdded(data, out.name, copied, nil)
		} else {
			_, _, next := sqldb.NextCell(r.scratch, offset)
			data = append(data, r.scratch[offset:next]...)
			offset = next
		}
	}
	return data, nil
}

// appendChange appends the change in r.tuple, which is empty for a truncate, as a row.
func (r *changeRows) appendChange(data []byte, h header) (_ []byte, err error) {
	// List the columns whose values an update has omitted, each followed by a NUL byte.
	var unchanged []byte
	for i, c := range r.tuple {
		if c.Kind == Unchanged {
			unchanged = append(append(unchanged, r.own[i].Name...), 0)
		}
	}

	if h.kind == kindRange { // see changecolumn.Truncate
		unchanged = r.tuple[0].Text
		r.tuple = nil
	}

	for i := range r.outputs {
		out := &r.outputs[i]
		if out.name != "" {
			data = appendAdded(data, out.name, h, unchanged)
			continue
		}

		cell := out.cellIn(r.tuple)
		if cell.Kind != Present {
			data = sqldb.AppendCell(data, nil)
			continue
		}
		if data, err = AppendConverted(data, cell.Text, out.convert); err != nil {
			return data, fmt.Errorf("column %s: %w", r.own[out.column].Name, err)
		}
	}
	return data, nil
}

// appendAdded appends the cell of a column that change capture adds, given its name. unchanged is
// the value for changecolumn.Unchanged.
func appendAdded(data []byte, name string, h header, unchanged []byte) []byte {
	number := h.Micros // for changecolumn.Time
	switch name {
	case stage.RowKind:
		return sqldb.AppendCell(data, kindNames[h.kind])
	case changecolumn.Unchanged:
		return sqldb.AppendCell(data, unchanged)
	case changecolumn.Position:
		number = h.Position
	case changecolumn.Sequence:
		number = h.sequence
	}

	// The cell of a number is the length 8, followed by the value.
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(data, 8), uint64(number))
}

func (r *changeRows) Close() {
	if r.copy != nil {
		r.copy.Close()
	}
}

// AppendConverted converts a value from the log, and appends the result as a length-prefixed cell of
// package sqldb. If convert is nil, the text is used unchanged.
func AppendConverted(dst, text []byte, convert ConvertFunc) (_ []byte, err error) {
	// Reserve four bytes for the length, which is known only after the conversion.
	start := len(dst) + 4
	dst = append(dst, 0, 0, 0, 0)

	if convert == nil {
		dst = append(dst, text...)
	} else if dst, err = convert(dst, text); err != nil {
		return nil, fmt.Errorf("cannot read %.40q from the log: %w", text, err)
	}

	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst, nil
}
