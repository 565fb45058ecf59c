package upsert

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/stage"
)

// A mirror's spool record starts with a prefix: the position of the change's transaction in the
// source's log and the change's sequence number in it, as big-endian int64s, and then a Tuple field.
// That field is empty, or has a byte for each value: 1 if the update omits the value as unchanged.
// An ordinary record, as decodeOp reads it, follows.

// These kinds of record have no key.
const (
	truncateRow = rowKind('T') // empties the table
	rangeRow    = rowKind('R') // deletes the migration.Range that it has in place of values
)

// change is a decoded record.
type change struct {
	Op
	kind               rowKind
	position, sequence int64
	unchanged          []byte
}

// decodeChange reads a mirror's spool record. The result shares the record's memory.
func decodeChange(record []byte) change {
	unchanged, rest := Tuple(record[16:]).Next()
	return change{
		Op:        decodeOp(rest),
		kind:      rowKind(rest[0]),
		position:  int64(binary.BigEndian.Uint64(record)),
		sequence:  int64(binary.BigEndian.Uint64(record[8:])),
		unchanged: unchanged,
	}
}

// compare orders two changes as the source's log does.
func (c *change) compare(o *change) int {
	return cmp.Or(cmp.Compare(c.position, o.position), cmp.Compare(c.sequence, o.sequence))
}

// changeReader reads the columns of package changecolumn from a batch.
type changeReader struct {
	*encoding
	position, sequence []int64
	names              *columnar.Cursor // reads changecolumn.Unchanged; nil without that column
	listed             []byte           // the current row's value in that column
	unchanged          []byte           // the current row's flags, as in the record's prefix
}

func (e *encoding) newChangeReader(b *columnar.Batch) *changeReader {
	column := func(name string) int {
		return slices.IndexFunc(e.schema, func(c columnar.Column) bool { return c.Name == name })
	}

	r := &changeReader{
		encoding: e,
		position: b.Columns[column(changecolumn.Position)].I64,
		sequence: b.Columns[column(changecolumn.Sequence)].I64,
	}
	if i := column(changecolumn.Unchanged); i >= 0 {
		r.names = columnar.NewCursor(&b.Columns[i], e.schema[i].Type)
	}
	return r
}

// appendPrefix appends the prefix of a row's record, and sets r.unchanged. It advances a cursor, so
// it must be called for each row, in order.
func (r *changeReader) appendPrefix(dst []byte, b *columnar.Batch, row int) []byte {
	r.listed = nil
	r.unchanged = r.unchanged[:0]
	if r.names != nil {
		if i, ok := r.names.Next(); ok {
			r.listed = b.Bytes(r.names.Vector().Str[i])
			r.findUnchanged(r.listed)
		}
	}

	dst = binary.BigEndian.AppendUint64(dst, uint64(r.position[row]))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.sequence[row]))
	return Tuple(dst).Append(r.unchanged)
}

// findUnchanged sets the flags in r.unchanged for the named columns. Each name is followed by a NUL
// byte. If the table stores none of them, r.unchanged stays empty.
func (r *changeReader) findUnchanged(names []byte) {
	values := r.fields[len(r.Key):]
	for name := range bytes.SplitSeq(names, []byte{0}) {
		if i := slices.IndexFunc(values, func(f Field) bool { return r.schema[f.Source].Name == string(name) }); i >= 0 {
			if len(r.unchanged) == 0 {
				r.unchanged = append(r.unchanged, make([]byte, len(values))...)
			}
			r.unchanged[i] = 1
		}
	}
}

// encodeChanges adds a mirror's spool record for each row of b. inputs read the fields' columns, and
// kinds reads the row kind column.
func (p *part) encodeChanges(b *columnar.Batch, inputs []input, kinds *columnar.Cursor) error {
	changes := p.newChangeReader(b)
	for row := range b.Rows {
		start := p.out.Begin()
		p.out.Data = changes.appendPrefix(p.out.Data, b, row)
		p.unchanged = changes.unchanged
		p.inBulk = p.allowsBulk && changes.sequence[row] == changecolumn.Copied
		p.hasBulk = p.hasBulk || p.inBulk

		i, _ := kinds.Next()
		kind := b.Bytes(kinds.Vector().Str[i])
		switch {
		case string(kind) == changecolumn.Truncate:
			p.appendTruncate(changes.listed)
			for i := range inputs {
				inputs[i].Skip()
			}
		case len(p.Key) == 0 && string(kind) != "insert":
			return cause.Tag(fmt.Errorf("a mirror without a key cannot apply a change of the kind %s", kind), stage.ErrUnpublishable)
		default:
			change, bad := stage.ParseChange(kind)
			if bad != nil {
				return format.AtRow(bad, row)
			}
			if err := p.appendRow(b, inputs, row, change); err != nil {
				return format.AtRow(err, row)
			}
		}

		p.out.End(start)
	}
	return nil
}

// appendTruncate appends the removal of an encoded range or, if there is none, of all rows.
func (p *part) appendTruncate(encodedRange []byte) {
	kind := truncateRow
	if len(encodedRange) > 0 {
		kind = rangeRow
	}

	p.out.Data = append(p.out.Data, byte(kind), 0)
	p.out.Data = append(p.out.Data, encodedRange...)
}
