package upsert

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// BadValue returns an error that quotes value, followed by a reason such as "is not a date".
func BadValue(value []byte, reason string, args ...any) error {
	return &format.DataError{Offset: format.Unplaced, Value: string(value), Reason: fmt.Sprintf(reason, args...)}
}

// badRow turns an encoder's error into a data error about a column.
func badRow(err error, column string) error {
	e, ok := errors.AsType[*format.DataError](err)
	if !ok {
		e = new(format.DataError)
		e.Reason = advice.Attach(e, advice.Textf("%v", err))
	}
	e.Offset, e.Column = format.Unplaced, column
	return e
}

// part encodes rows as spool records.
type part struct {
	*encoding
	ctx           context.Context
	out           spool.Buffer
	marksUpdates  bool // update_after is marked
	isUpdateAfter bool // the current row is to be marked
	hasBefore     bool
	unchanged     []byte // for each of the current row's values, 1 if a mirror keeps its own; may be empty

	allowsBulk bool // the rows of a copy take Field.EncodeBulk
	inBulk     bool // the current row does
	hasBulk    bool
}

// input is a field's position in a batch.
type input struct {
	columnar.Cursor
	unchecked map[string]int // the first row of each value that needs Field.Verify
	values    [][]byte       // the same values, in order
}

func (p *part) End() error  { return nil }
func (p *part) Size() int64 { return int64(len(p.out.Data)) }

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
	for i := range inputs {
		if err := p.verify(&p.fields[i], &inputs[i], inputs[i].values); err != nil {
			return err
		}
	}
	return nil
}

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

func atUpdateAfter(b *columnar.Batch, kinds columnar.Cursor) bool {
	i, ok := kinds.Next()
	if !ok {
		return false
	}
	kind := bytes.TrimSuffix(b.Bytes(kinds.Vector().Str[i]), []byte(`"`))
	return bytes.HasSuffix(kind, []byte("update_after"))
}

func (p *part) encodeRow(b *columnar.Batch, inputs []input, row int, change stage.Change) error {
	start := p.out.Begin()
	err := p.appendRow(b, inputs, row, change)
	if err == nil {
		p.out.End(start)
	}
	return err
}

// appendRow adds a row to the record that has been begun.
func (p *part) appendRow(b *columnar.Batch, inputs []input, row int, change stage.Change) (err error) {
	start := len(p.out.Data)
	data := append(p.out.Data, byte(change), 0)
	for i := range inputs {
		f, in := &p.fields[i], &inputs[i]
		isKey := i < len(p.Key)
		isVersion := p.version != 0 && i == len(p.Key)+p.version-1
		switch {
		case change != stage.Upsert && !isKey && !isVersion:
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
			return badRow(errors.New("is NULL, but the table's column is NOT NULL"), f.Name)
		default:
			in.Next()
			data = append(data, 0)
		}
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

func (in *input) remember(value []byte, row int) {
	if _, seen := in.unchecked[string(value)]; !seen {
		in.unchecked[string(value)] = row
		in.values = append(in.values, append([]byte{}, value...))
	}
}

// verify finds the first value that the server rejects, by bisection.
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
