package csv

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/rowtext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// timestamp writes value i of column c in the format of the option timestamp_format.
func (e *rows) timestamp(v *columnar.Vector, c, i int) error {
	from := len(e.buf)
	extended, err := v.Append(e.buf, spelling.ValueType(e.columns[c].Type), i)
	if err != nil {
		return e.refuse(c, nil, "a value "+err.Error(), advice.Text{})
	}

	e.scratch = e.timestamps.Append(e.scratch[:0], extended[from:])
	e.buf = extended[:from]
	return e.text(c, e.scratch)
}

// timestampText returns the rowtext.Column.Text that writes the same as timestamp.
func (e *rows) timestampText(first bool) func(b, text []byte) int {
	return func(b, text []byte) int {
		e.scratch = e.timestamps.Append(e.scratch[:0], text)
		return e.put(b, e.scratch, rowtext.Room(len(text)), first)
	}
}
