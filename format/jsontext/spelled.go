package jsontext

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/rowtext"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// A value whose type has Spells is written as it is, as a string, number or boolean according to that
// kind, unless an option says how to write it.

// appendSpelled appends such a value.
func (e *Encoder) appendSpelled(dst []byte, t columnar.Type, text []byte) ([]byte, fault) {
	switch {
	case e.Timestamps.Changes(t.Spells), spelling.IsNonFinite(t.Spells, text):
		v, err := new(spelling.Parser).Parse(t, text)
		if err != nil {
			return dst, unplaced(string(text), err.Error())
		}
		return e.append(dst, nil, columnar.NewCursor(v, spelling.ValueType(t)), 0)
	case t.Spells.Temporal():
		return appendText(dst, text)
	}
	return spelling.AppendJSON(dst, t.Spells, text), nil
}

// commonSpelled is Common for such a type.
func (e *Encoder) commonSpelled(t columnar.Type, key string) rowtext.Column {
	if t.Spells.Temporal() && !e.Timestamps.Changes(t.Spells) {
		return e.Common(columnar.Type{Kind: columnar.String}, key)
	}

	literal := func(b, text []byte) int {
		if t.Spells.Temporal() || spelling.IsNonFinite(t.Spells, text) {
			return -1
		}
		return len(spelling.AppendJSON(b[:0], t.Spells, text))
	}
	return rowtext.Column{Type: t, Before: key, Null: key + "null", Plain: rowtext.NonePlain(), Text: literal}
}
