package upsert

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/stage"
)

// A mirror's spool record starts with the change's position and sequence number, as big-endian int64s,
// and a field that is empty or has a byte for each value: 1 if it is unchanged. An ordinary record follows.

// truncateRow is the kind of a record without a key.
const truncateRow = rowKind('T')

// change is a decoded record.
type change struct {
	Op
	kind               rowKind
	position, sequence int64
	unchanged          []byte
}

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

func (c *change) compare(o *change) int {
	return cmp.Or(cmp.Compare(c.position, o.position), cmp.Compare(c.sequence, o.sequence))
}

// changeReader reads the columns of package changecolumn from a batch.
type changeReader struct {
	*encoding
	position, sequence []int64
	names              *columnar.Cursor // nil without changecolumn.Unchanged
	unchanged          []byte           // of the current row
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

// appendPrefix must be called for each row, in order.
func (r *changeReader) appendPrefix(dst []byte, b *columnar.Batch, row int) []byte {
	r.unchanged = r.unchanged[:0]
	if r.names != nil {
		if i, ok := r.names.Next(); ok {
			r.findUnchanged(b.Bytes(r.names.Vector().Str[i]))
		}
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.position[row]))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.sequence[row]))
	return Tuple(dst).Append(r.unchanged)
}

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

// encodeChanges is the loop of Encode for a mirror.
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
			p.out.Data = append(p.out.Data, byte(truncateRow), 0)
			for i := range inputs {
				inputs[i].Skip()
			}
		case len(p.Key) == 0 && string(kind) != "insert":
			return fmt.Errorf("a mirror without a key cannot apply a change of the kind %s%.0w", kind, stage.ErrUnpublishable)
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
