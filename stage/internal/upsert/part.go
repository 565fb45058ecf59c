package upsert

import (
	"bytes"
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// BadValue returns an error that quotes value, followed by a reason such as "is not a date".
func BadValue(value []byte, reason string, args ...any) error {
	return &format.DataError{Offset: format.Unplaced, Value: string(value), Reason: advice.Textf(reason, args...)}
}

// badRow turns an encoder's error into a data error about a column.
func badRow(err error, column string) error {
	e, ok := errors.AsType[*format.DataError](err)
	if !ok {
		e = new(format.DataError)
		e.Reason = advice.Textf("%v", err)
	}
	e.Offset, e.Column = format.Unplaced, column
	return e
}

// part is the format.Part that encodes rows as records for a spool file, where they wait for the
// commit. A record has a stage.Change byte, the key's fields wrapped in one field, and the values.
type part struct {
	*encoding
	ctx           context.Context // for Field.Verify
	out           spool.Buffer
	marksUpdates  bool // update_after rows are marked, to distinguish them from inserts
	isUpdateAfter bool // the current row gets that mark
	hasBefore     bool // the part has an update_before row

	// unchanged is empty, or has a byte for each value of the current row: 1 if the update omits the
	// value, so that a mirror keeps the stored one.
	unchanged []byte

	allowsBulk bool // the rows of a mirror's copy are encoded with Field.EncodeBulk
	inBulk     bool // the current row is encoded that way
	hasBulk    bool // some row of the part is encoded that way
}

// input reads one field's column of a batch, and collects the values that only the server can
// validate.
type input struct {
	columnar.Cursor
	unchecked map[string]int // the first row of each value that needs Field.Verify
	values    [][]byte       // the same values, in order
}

func (p *part) End() error  { return nil }
func (p *part) Size() int64 { return int64(len(p.out.Data)) }

// Encode implements format.Part. It adds a record for each row of b, and fails at the first bad row
// that it finds.
func (p *part) Encode(b *columnar.Batch) error {
	inputs := make([]input, len(p.fields))
	for i, f := range p.fields {
		inputs[i].Reset(&b.Columns[f.Source], p.schema[f.Source].Type)
		inputs[i].unchecked = map[string]int{}
	}
	var kinds *columnar.Cursor
	if p.rowKind >= 0 {
		kinds = columnar.NewCursor(&b.Columns[p.rowKind], p.schema[p.rowKind].Type)
	}

	encode := p.encodeRows
	if p.changes {
		encode = p.encodeChanges
	}
	if err := encode(b, inputs, kinds); err != nil {
		return err
	}

	// Ask the server about the values that the encoders could not validate.
	for i := range inputs {
		if err := p.verify(&p.fields[i], &inputs[i], inputs[i].values); err != nil {
			return err
		}
	}
	return nil
}

// encodeRows adds a record for each row of b. kinds reads the row kind column; if it is nil, every
// row is an upsert.
func (p *part) encodeRows(b *columnar.Batch, inputs []input, kinds *columnar.Cursor) error {
	for row := range b.Rows {
		change := stage.Upsert
		if kinds != nil {
			var bad *format.DataError
			p.isUpdateAfter = p.marksUpdates && atUpdateAfter(b, *kinds)
			if change, bad = stage.NextChange(b, kinds); bad != nil {
				return format.AtRow(bad, row)
			}
			p.hasBefore = p.hasBefore || change == stage.UpdateBefore
		}

		if err := p.encodeRow(b, inputs, row, change); err != nil {
			return format.AtRow(err, row)
		}
	}
	return nil
}

// atUpdateAfter reports whether the next row kind is update_after. It takes a copy of the cursor, so
// the caller's does not advance.
func atUpdateAfter(b *columnar.Batch, kinds columnar.Cursor) bool {
	i, ok := kinds.Next()
	if !ok {
		return false
	}

	// In a JSON column, the kind is quoted.
	kind := bytes.TrimSuffix(b.Bytes(kinds.Vector().Str[i]), []byte(`"`))
	return bytes.HasSuffix(kind, []byte("update_after"))
}

// encodeRow adds the inputs' next row as a complete record.
func (p *part) encodeRow(b *columnar.Batch, inputs []input, row int, change stage.Change) error {
	start := p.out.Begin()
	err := p.appendRow(b, inputs, row, change)
	if err == nil {
		p.out.End(start)
	}
	return err
}

// appendRow encodes the inputs' next row into the record that the caller has begun, and advances the
// inputs. row is its index in b. After an error, only some inputs may have advanced.
func (p *part) appendRow(b *columnar.Batch, inputs []input, row int, change stage.Change) (err error) {
	start := len(p.out.Data)
	data := append(p.out.Data, byte(change), 0) // the zero reserves a byte for the key's length

	for i := range inputs {
		f, in := &p.fields[i], &inputs[i]
		isKey := i < len(p.Key)
		isVersion := p.version != 0 && i == len(p.Key)+p.version-1

		switch {
		case change != stage.Upsert && !isKey && !isVersion:
			// A delete or update_before needs only its key and version. If there is a version, NULLs
			// stand in for the other values, so that it keeps its position.
			in.Skip()
			if p.version != 0 {
				data = append(data, 0)
			}
		case !in.IsNull():
			field, encode := len(data), f.Encode
			if p.inBulk {
				encode = f.EncodeBulk
			}
			data, err = encode(append(data, 0), b, &in.Cursor)
			if err == ErrUnchecked {
				in.remember(data[field+1:], row)
			} else if err != nil {
				return badRow(err, f.Name)
			}
			data = endField(data, field)
		case isKey:
			return stage.NullKey(f.Name)
		case f.NotNull && change == stage.Upsert && (len(p.unchanged) == 0 || p.unchanged[i-len(p.Key)] == 0):
			// The value is a real NULL, not one that an update has omitted as unchanged.
			return badRow(errors.New("is NULL, but the table's column is NOT NULL"), f.Name)
		default:
			in.Next()
			data = append(data, 0) // NULL
		}

		// After the key's last field, complete the field that wraps the key.
		if i == len(p.Key)-1 {
			data = endField(data, start+1)
			if p.isUpdateAfter {
				data = markAfter(data, start)
			}
		}
	}

	if p.check != nil {
		if err := p.check(decodeOp(data[start:])); err != nil {
			return badRow(err, "")
		}
	}

	p.out.Data = data
	return nil
}

// remember keeps a copy of a value that needs Field.Verify, unless an earlier row had the same.
func (in *input) remember(value []byte, row int) {
	if _, seen := in.unchecked[string(value)]; !seen {
		in.unchecked[string(value)] = row
		in.values = append(in.values, append([]byte{}, value...))
	}
}

// verify asks the server to validate a field's values. If it rejects any, verify finds the first by
// bisection, and returns a data error at the first row with that value.
func (p *part) verify(f *Field, in *input, values [][]byte) error {
	if len(values) == 0 {
		return nil
	}

	err := f.Verify(p.ctx, values)
	if _, bad := errors.AsType[*format.DataError](err); !bad {
		return err
	}
	if len(values) == 1 {
		return format.AtRow(badRow(err, f.Name), in.unchecked[string(values[0])])
	}

	if err := p.verify(f, in, values[:len(values)/2]); err != nil {
		return err
	}
	return p.verify(f, in, values[len(values)/2:])
}
