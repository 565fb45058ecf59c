package jsontext

import (
	"encoding/binary"
	"math/bits"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/rowtext"
)

// Common says how the common cases of a column are written, after a key with its colon. It is what Append writes.
func (e *Encoder) Common(t columnar.Type, key string) rowtext.Column {
	if t.Spells != 0 {
		return e.commonSpelled(t, key)
	}
	c := rowtext.Column{Type: t, Before: key, Null: key + "null", Finite: true}
	switch t.Kind {
	case columnar.String:
		c.Plain, c.Text = rowtext.NewPlain(' ', '"', '\\', true), putString
	case columnar.Binary:
		c.Plain, c.Text = rowtext.NonePlain(), func(b, data []byte) int { return len(e.Binary.Append(b[:0], data)) }
	case columnar.JSON:
		c.Plain, c.Text = rowtext.NonePlain(), e.putJSON
		return c
	case columnar.Date, columnar.Time, columnar.Timestamp, columnar.TimestampTZ, columnar.UUID,
		columnar.TimeNS, columnar.TimestampNS, columnar.TimestampTZNS:
		if e.Timestamps.Changes(t.Kind) {
			c.Text = e.timestampText()
		}
	default:
		return c
	}
	c.Before += `"`
	c.After = `"`
	return c
}

func (e *Encoder) putJSON(b, value []byte) int {
	out, err := appendJSON(b[:0], value, e.Depth+1)
	if err != nil {
		return -1
	}
	return len(out)
}

// putString writes to b what AppendString has between the quotes. It gives -1 if the text is not UTF-8, or may need more room than
// rowtext.Room.
func putString(b, text []byte) int {
	if !utf8.Valid(text) {
		return -1
	}
	n, at := 0, 0 // bytes written, and read
	for ; at+8 <= len(text); at, n = at+8, n+8 {
		x := binary.LittleEndian.Uint64(text[at:])
		binary.LittleEndian.PutUint64(b[n:], x)
		if marks := escaped(x); marks != 0 {
			plain := bits.TrailingZeros64(marks) / 8
			at, n = at+plain, n+plain
			size := putEscape(b[n:], text[at])
			if at, n = at+1, n+size; n > 2*at {
				return -1
			}
			at, n = at-8, n-8
		}
	}
	for _, c := range text[at:] {
		at++
		if c >= ' ' && c != '"' && c != '\\' {
			b[n] = c
			n++
		} else if n += putEscape(b[n:], c); n > 2*at {
			return -1
		}
	}
	return n
}

// escaped marks those of eight bytes that a string must not have as they are, by their highest bits. The first mark is right, those after
// it may be wrong.
func escaped(x uint64) uint64 {
	const each = 0x0101010101010101
	quote, slash := x^'"'*each, x^'\\'*each
	return ((x-' '*each)&^x | (quote-each)&^quote | (slash-each)&^slash) & (0x80 * each)
}

func putEscape(b []byte, c byte) int { return len(appendEscape(b[:0], c)) }
