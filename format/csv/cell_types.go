package csv

import (
	"bytes"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

const midnight = " 00:00:00"

// dateAs spells a date for a date or timestamp column, since sheets have one type for both.
func dateAs(kind columnar.Kind, text []byte) []byte {
	if kind == columnar.Date {
		return bytes.TrimSuffix(text, []byte(midnight))
	}
	if kind.Micros() == columnar.Timestamp && parses(columnar.ParseDate(text)) {
		return append(slices.Clip(text), midnight...)
	}
	return text
}

func parses[V any](_ V, err error) bool { return err == nil }

// cellTally counts the kinds of cells in a sheet's column. Midnight counts as a date.
type cellTally struct {
	values, texts, formulas, dates, timestamps int
	places                                     int // the most that their formats show
}

// UsePlaces gives the decimal places of the cell formats in each field of the next sheet.
func (s *sampler) UsePlaces(places []int) { s.places = places }

func (s *sampler) placesOf(field int) int {
	if field >= len(s.places) {
		return 0
	}
	return s.places[field]
}

func (t *cellTally) add(text []byte, mark byte, places int) {
	t.values++
	t.places = max(t.places, places)
	switch {
	case mark == textinput.TextMark:
		t.texts++
	case mark == textinput.FormulaMark:
		t.formulas++
	case parses(columnar.ParseDate(dateAs(columnar.Date, text))):
		t.dates++
	case parses(columnar.ParseTimestamp(text)):
		t.timestamps++
	}
}

// retype corrects a type that was inferred from the text of the cells alone.
func (t cellTally) retype(c *columnar.Column) {
	switch {
	case t.values == 0:
	case t.texts == t.values:
		if spelling.IsNumber(c.Type.Kind) {
			c.Sample.Alternative = new(c.Type)
		}
		c.Type, c.Sample.Warning = columnar.Type{Kind: columnar.String}, message.Message{}
	case 2*t.formulas >= t.values && c.Type.Scale > 0: // no scale is sure to hold the next results
		c.Type.Kind = columnar.Float64
	case t.places > c.Type.Scale && (c.Type.Kind == columnar.Int64 || c.Type.Kind == columnar.Decimal):
		c.Sample.Initial = t.formatted(c.Sample.Extent)
	case t.dates == t.values && c.Type.Kind == columnar.Date:
		c.Sample.Alternative = &columnar.Type{Kind: columnar.Timestamp}
	case t.dates+t.timestamps == t.values:
		if t.timestamps == 0 {
			c.Sample.Alternative = &columnar.Type{Kind: columnar.Date}
		}
		c.Type, c.Sample.Warning = columnar.Type{Kind: columnar.Timestamp}, message.Message{}
	}
}

// formatted returns the type for numbers whose format shows more decimal places than they have, or nil.
func (t cellTally) formatted(e columnar.Extent) *columnar.Type {
	if 2*t.formulas >= t.values {
		return &columnar.Type{Kind: columnar.Float64}
	}
	precision := t.places
	for n := e.Numbers; n != nil; n = n.Next {
		precision = max(precision, n.Whole+t.places)
	}
	if precision > columnar.MaxPrecision {
		return nil
	}
	return &columnar.Type{Kind: columnar.Decimal, Precision: precision, Scale: t.places}
}
