package postgres

import (
	"context"
	"encoding/binary"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var _ upsert.BulkInserter = mirrorTx{}

// holdsSource reports whether the column has the source's own type and a binary form, so that its values
// need neither a conversion nor a check.
func (f *field) holdsSource() bool { return f.direct && f.native == f.declared }

// appendBulk implements upsert.Field.EncodeBulk for a field for which holdsSource is true. It
// appends the cursor's next value in binary form.
func (f *field) appendBulk(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) ([]byte, error) {
	i, _ := cursor.Next()
	dst, bad := f.appendDirect(dst, b, cursor.Vector(), i)
	if bad != nil {
		return nil, bad
	}
	return dst, nil
}

// InsertBulk adds rows with new keys in one COPY. types has the type of each value if the rows are
// in binary form, and is nil if they are text. The COPY is binary if the columns still have these
// types.
func (x mirrorTx) InsertBulk(ctx context.Context, ops []upsert.Op, types []string) error {
	isBinary := tupleTypes(types).suit(x.written)
	rows := &encodedRows{ops: ops}
	rows.encode = func(dst []byte, op upsert.Op) []byte {
		if isBinary {
			return appendBinaryRow(dst, op, len(types))
		}
		return appendTextRow(dst, x.FromBulk(op, types))
	}

	var names []string
	for _, c := range x.written {
		names = append(names, c.name)
	}
	_, err := copyFrom(ctx, x.conn, x.name, names, isBinary, rows)
	return x.outcome(ctx, err)
}

// encodedRows is the input of a COPY. It encodes rows as they are read, so that the server works on the
// earlier ones meanwhile.
type encodedRows struct {
	ops     []upsert.Op // not encoded yet
	encode  func(dst []byte, op upsert.Op) []byte
	encoded []byte
	offset  int // in encoded, of the first unread byte
}

func (r *encodedRows) Read(p []byte) (int, error) {
	if len(r.encoded)-r.offset < len(p) {
		r.encoded = append(r.encoded[:0], r.encoded[r.offset:]...)
		r.offset = 0
		for len(r.ops) > 0 && len(r.encoded) < len(p) {
			r.encoded = r.encode(r.encoded, r.ops[0])
			r.ops = r.ops[1:]
		}
	}
	if len(r.encoded) == 0 {
		return 0, io.EOF
	}

	n := copy(p, r.encoded[r.offset:])
	r.offset += n
	return n, nil
}

// KeepIdenticalRows implements upsert.BulkInserter. Without it, a repeated copy would leave a dead
// version of every row.
func (x mirrorTx) KeepIdenticalRows() { x.keepsIdentical = true }

// differs returns the condition that an update would change a row of the table t. value supplies each
// new value. The comparison is of the bytes that would be stored, so it tells 1.0 from 1.00, and needs
// no equality operator, which json lacks.
func (t *keyedTable) differs(value func(int, column) string) string {
	stored := upsert.Join(t.updated(), ", ", func(_, i int) string { return "t." + dbconn.QuotePostgres(t.written[i].name) })
	given := upsert.Join(t.updated(), ", ", func(_, i int) string { return value(i, t.written[i]) + "::" + t.written[i].declared })
	return "ROW(" + stored + ")::record *<> ROW(" + given + ")::record"
}

// appendBinaryRow appends an operation's key and values, which are in binary form, as a row of a
// binary COPY.
func appendBinaryRow(dst []byte, op upsert.Op, columns int) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(columns))
	for _, rest := range [...]upsert.Tuple{op.Key, op.Values} {
		for len(rest) > 0 {
			var value []byte
			value, rest = rest.Next()
			if value == nil {
				dst = append(dst, binaryNull...)
			} else {
				dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(value))), value...)
			}
		}
	}
	return dst
}

// appendTextRow appends an operation's key and values, which are text, as a line of a text COPY.
func appendTextRow(dst []byte, op upsert.Op) []byte {
	for _, values := range [...]upsert.Tuple{op.Key, op.Values} {
		for _, value := range values.All() {
			if value == nil {
				dst = append(dst, textNull+"\t"...)
			} else {
				dst = append(upsert.AppendEscaped(dst, value, &copyEscapes), '\t')
			}
		}
	}

	dst[len(dst)-1] = '\n'
	return dst
}

// FromBulk implements upsert.BulkInserter. It converts an operation's binary values to text. If
// types is nil, they are text already.
func (x mirrorTx) FromBulk(op upsert.Op, types []string) upsert.Op {
	if types == nil {
		return op
	}

	op.Key = tupleAsText(op.Key, types)
	op.Values = tupleAsText(op.Values, types[len(x.key):])
	return op
}

// tupleAsText converts binary values of the given types to text. NULLs stay NULL.
func tupleAsText(values upsert.Tuple, types []string) (texts upsert.Tuple) {
	texts = slices.Grow(texts, 2*len(values))
	var scratch [64]byte
	for i, value := range values.All() {
		if value != nil {
			value = appendTextOf(scratch[:0], types[i], value)
		}
		texts = texts.Append(value)
	}
	return texts
}
