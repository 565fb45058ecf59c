package changerows

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

var kindNames = [...][]byte{
	kindInsert:   []byte("insert"),
	kindDelete:   []byte("delete"),
	kindBefore:   []byte("update_before"),
	kindAfter:    []byte("update_after"),
	kindTruncate: []byte(changecolumn.Truncate),
}

func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (_ sqldb.Rows, err error) {
	rows := &changeRows{database: db, truncate: db.table.Truncates}
	var own []sqldb.Field
	for _, f := range fields {
		if changes.IsAdded(f.Name) {
			rows.outputs = append(rows.outputs, output{name: f.Name})
			continue
		}
		out := output{column: slices.IndexFunc(db.own, func(o sqldb.Field) bool { return o.Name == f.Name })}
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
		rows.copy, err = db.Database.Read(ctx, r.Where(db.CopyWhere), own)
		return rows, err
	}
	own, key := c.fieldsToRead(own, db.own)
	all, err := db.Database.Read(ctx, r.Where(db.CopyWhere), own)
	rows.copy = &withoutKeys{Rows: all, replaced: c.last, columns: key}
	rows.corrected = c.rows()
	return rows, err
}

// output is a field of the rows.
type output struct {
	name    string // of an added column
	column  int    // or the index of the table's
	convert ConvertFunc
}

type changeRows struct {
	*database
	outputs   []output
	truncate  bool
	copy      sqldb.Rows // nil without a copy
	corrected [][]Cell   // the rows that the copy has yet to add

	next         int // chunk
	buffer, left []byte
	tuple        []Cell
	scratch      []byte
}

func (r *changeRows) Append(data []byte) (_ []byte, err error) {
	copied := header{Commit: r.At, kind: kindInsert, sequence: changecolumn.Copied}
	if r.truncate {
		r.truncate = false
		r.tuple = nil
		return r.appendChange(data, header{Commit: r.At, kind: kindTruncate, sequence: changecolumn.BeforeCopy})
	}
	for ; len(r.left) == 0 && r.next <= len(r.table.rows.chunks); r.next++ {
		r.buffer, err = r.spool.chunk(&r.table.rows, r.next, r.buffer)
		if err != nil {
			return data, err
		}
		r.left = r.buffer
	}
	if len(r.left) > 0 {
		h := parseHeader(r.left)
		r.tuple, r.left = ParseTuple(r.tuple, r.left[headerBytes:])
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

func (r *changeRows) appendChange(data []byte, h header) (_ []byte, err error) {
	var unchanged []byte
	for i, c := range r.tuple {
		if c.Kind == Unchanged {
			unchanged = append(append(unchanged, r.own[i].Name...), 0)
		}
	}
	for _, out := range r.outputs {
		switch {
		case out.name != "":
			data = appendAdded(data, out.name, h, unchanged)
		case len(r.tuple) == 0 || r.tuple[out.column].Kind != Present:
			data = sqldb.AppendCell(data, nil)
		default:
			if data, err = AppendConverted(data, r.tuple[out.column].Text, out.convert); err != nil {
				return data, fmt.Errorf("column %s: %w", r.own[out.column].Name, err)
			}
		}
	}
	return data, nil
}

func appendAdded(data []byte, name string, h header, unchanged []byte) []byte {
	number := h.Micros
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
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(data, 8), uint64(number))
}

func (r *changeRows) Close() {
	if r.copy != nil {
		r.copy.Close()
	}
}

// AppendConverted appends a value as a cell of package sqldb.
func AppendConverted(dst, text []byte, convert ConvertFunc) (_ []byte, err error) {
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
