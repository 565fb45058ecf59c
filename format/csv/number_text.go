package csv

import (
	"bytes"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/plainnumber"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// writesAsNumber reports whether a column of strings holds numbers, and the dialect writes those
// differently from other strings.
func (d *dialect) writesAsNumber(column *columnar.Column) bool {
	return (d.excel || d.comma) && spelling.IsNumberText(column)
}

// asNumber returns the field for a value of such a column, which is valid until e.scratch is used
// again. A value that is not a plain number, such as NaN, is written like any other string.
func (e *rows) asNumber(text []byte) []byte {
	if _, _, isPlain := plainnumber.Split(text); !isPlain {
		return e.asText(text)
	}
	return e.withSeparator(text)
}

// withSeparator gives a number the dialect's decimal separator. The result is valid until e.scratch
// is used again.
func (e *rows) withSeparator(text []byte) []byte {
	point := bytes.IndexByte(text, '.')
	if !e.comma || point < 0 {
		return text
	}

	// The text belongs to the batch, which other destinations read too.
	e.scratch = append(e.scratch[:0], text...)
	e.scratch[point] = ','
	return e.scratch
}
