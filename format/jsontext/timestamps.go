package jsontext

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/rowtext"
)

// maxTimestampText is room for any timestamp, and for most results of a pattern.
const maxTimestampText = 64

// appendTimestamp appends a timestamp as a string in the format e.Timestamps.
func (e *Encoder) appendTimestamp(dst []byte, v *columnar.Vector, t columnar.Type, i int) ([]byte, fault) {
	from := len(dst)
	dst, err := v.Append(dst, t, i)
	if err != nil {
		return dst, unplaced("", "a value "+err.Error())
	}

	var buf [maxTimestampText]byte
	formatted := e.Timestamps.Append(buf[:0], dst[from:])
	return AppendString(dst[:from], formatted), nil
}

// timestampText returns the rowtext.Column.Text of a timestamp column in the format e.Timestamps.
func (e *Encoder) timestampText() func(b, text []byte) int {
	var formatted, quoted []byte
	return func(b, text []byte) int {
		formatted = e.Timestamps.Append(formatted[:0], text)
		quoted = AppendString(quoted[:0], formatted)

		escaped := quoted[1 : len(quoted)-1]
		if len(escaped) > rowtext.Room(len(text)) {
			return -1
		}
		return copy(b, escaped)
	}
}
