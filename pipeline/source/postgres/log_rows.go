package postgres

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/changecolumn"
	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

var kindNames = [...][]byte{[]byte("insert"), []byte("delete"), []byte("update_before"), []byte("update_after"), []byte(changecolumn.Truncate)}

// fieldsFor returns the fields of the rows: the table's own that are not omitted, and then changes.Columns.
func (t *changeTable) fieldsFor(own []sqldb.Field) []sqldb.Field {
	t.own = own
	fields := slices.DeleteFunc(slices.Clone(own), t.omits)
	for _, c := range changes.Columns(t.table.Plan) {
		f, _ := scalar(c.Name, map[string]uint32{"string": textOID, "int64": int8OID, "timestamptz": timestampTZOID}[c.Type], -1)
		fields = append(fields, f)
	}
	return fields
}

// changeTable is the sqldb.Database of a table in a window. Its rows are the spooled changes, and then
// those of the leaves that are copied.
type changeTable struct {
	sqldb.Database
	table      *followed
	own        []sqldb.Field
	spool      *changeSpool
	moneyScale int
	copyAt     position
}

func (t *changeTable) omits(f sqldb.Field) bool { return slices.Contains(t.table.omitted, f.Name) }

func (t *changeTable) NativeTypes(ctx context.Context, r sqldb.Relation, _ []sqldb.Field) (types []columnar.Native, _ error) {
	all, err := t.Database.(sqldb.NativeTyper).NativeTypes(ctx, r, t.own)
	for i, native := range all {
		if !t.omits(t.own[i]) {
			types = append(types, native)
		}
	}
	return types, err
}

// Partition divides only a plain copy, since changes must stay in order.
func (t *changeTable) Partition(ctx context.Context, r sqldb.Relation, n int) ([]sqldb.Part, error) {
	if len(t.table.copied) > 0 && t.table.copiesAll() && !t.table.truncates {
		return t.Database.Partition(ctx, r, n)
	}
	return []sqldb.Part{{Rows: t.table.rows.count}}, nil
}

func (t *changeTable) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	rows := &changeRows{changeTable: t, truncate: t.table.truncates}
	var own []sqldb.Field
	for _, f := range fields {
		out := output{name: f.Name, column: -1}
		if !changes.IsAdded(f.Name) {
			out.column, out.convert, own = t.table.state.column(f.Name), converter(f, t.moneyScale), append(own, f)
			out.name = ""
		}
		rows.outputs = append(rows.outputs, out)
	}
	if len(t.table.copied) == 0 {
		return rows, nil
	}
	if !t.table.copiesAll() {
		r = r.Where("tableoid = ANY ('" + arrayOf(t.table.copied) + "')")
	}
	var err error
	rows.copy, err = t.Database.Read(ctx, r, own)
	return rows, err
}

// output is a field of the rows.
type output struct {
	name    string // of an added column
	column  int    // or the index of the table's
	convert convertFunc
}

type changeRows struct {
	*changeTable
	outputs  []output
	truncate bool
	copy     sqldb.Rows // nil without copied leaves

	next         int // chunk
	buffer, left []byte
	tuple        []cell
	scratch      []byte
}

func (r *changeRows) Append(data []byte) (_ []byte, err error) {
	copied := changeHeader{kindInsert, int64(r.copyAt.LSN), changecolumn.Copied, r.copyAt.Time.UnixMicro()}
	if r.truncate {
		r.truncate, r.tuple, copied.kind, copied.sequence = false, nil, kindTruncate, changecolumn.BeforeCopy
		return r.appendChange(data, copied)
	}
	for ; len(r.left) == 0 && r.next <= len(r.table.rows.chunks); r.next++ {
		if r.buffer, err = r.spool.chunk(&r.table.rows, r.next, r.buffer); err != nil {
			return data, err
		}
		r.left = r.buffer
	}
	if len(r.left) > 0 {
		h := parseChangeHeader(r.left)
		r.tuple, r.left = parseTuple(r.tuple, r.left[changeHeaderBytes:])
		return r.appendChange(data, h)
	}
	if r.copy == nil {
		return data, io.EOF
	}
	if r.scratch, err = r.copy.Append(r.scratch[:0]); err != nil {
		return data, err
	}
	var offset uint32
	for _, out := range r.outputs {
		if out.name != "" {
			data = appendAdded(data, out.name, copied, nil)
		} else {
			_, _, next := sqldb.NextCell(r.scratch, offset)
			data, offset = append(data, r.scratch[offset:next]...), next
		}
	}
	return data, nil
}

func (r *changeRows) appendChange(data []byte, h changeHeader) (_ []byte, err error) {
	var unchanged []byte
	for i, c := range r.tuple {
		if c.kind == 'u' {
			unchanged = append(append(unchanged, r.table.state.Columns[i].Name...), 0)
		}
	}
	for _, out := range r.outputs {
		switch {
		case out.name != "":
			data = appendAdded(data, out.name, h, unchanged)
		case len(r.tuple) == 0 || r.tuple[out.column].kind != 't':
			data = sqldb.AppendCell(data, nil)
		default:
			if data, err = appendConverted(data, r.tuple[out.column].text, out.convert); err != nil {
				return data, fmt.Errorf("column %s: %w", r.table.state.Columns[out.column].Name, err)
			}
		}
	}
	return data, nil
}

func appendAdded(data []byte, name string, h changeHeader, unchanged []byte) []byte {
	number := h.micros - epochMicros
	switch name {
	case stage.RowKind:
		return sqldb.AppendCell(data, kindNames[h.kind])
	case changecolumn.Unchanged:
		return sqldb.AppendCell(data, unchanged)
	case changecolumn.Position:
		number = h.position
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
