package csv

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/rowtext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// A column whose type has Spells is written as it is, unless an option says how to write its values.

// spelled writes a value of such a column.
func (e *rows) spelled(c int, text []byte) error {
	t := e.columns[c].Type
	if !e.overrides(t.Spells, text) {
		return e.text(c, e.asSpelled(t.Spells, text))
	}

	v, err := e.parser.Parse(t, text)
	if err != nil {
		return e.refuse(c, text, err.Error(), advice.Text{})
	}
	if t.Spells == columnar.Float64 {
		return e.notFinite(c, v.F64[0])
	}
	return e.timestamp(v, c, 0)
}

// spelledText returns the rowtext.Column.Plain and Text that write the same as spelled.
func (e *rows) spelledText(kind columnar.Kind, first bool) (rowtext.Plain, func(b, text []byte) int) {
	mayBeRefused := kind == columnar.Float64 && e.nonFinite != format.NonFiniteString
	if !mayBeRefused && !e.comma && !e.timestamps.Changes(kind) {
		return e.plain(first), e.anyText(first)
	}

	return rowtext.NonePlain(), func(b, text []byte) int {
		if e.overrides(kind, text) {
			return -1
		}
		return e.put(b, e.asSpelled(kind, text), rowtext.Room(len(text)), first)
	}
}

// overrides reports whether timestamp_format or nonfinite applies to a value.
func (e *rows) overrides(kind columnar.Kind, text []byte) bool {
	return e.timestamps.Changes(kind) || e.nonFinite != format.NonFiniteString && spelling.IsNonFinite(kind, text)
}

// asSpelled returns the field for a value that no option overrides.
func (e *rows) asSpelled(kind columnar.Kind, text []byte) []byte {
	if spelling.IsNumber(kind) {
		return e.withSeparator(text)
	}
	return text
}
