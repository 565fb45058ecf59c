package postgres

import (
	"bytes"
	"regexp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// The server would guess the order of day and month by its setting DateStyle, and read GMT+2 as two hours
// behind. Text for a date or timestamp column therefore reaches it only in ISO 8601.

var (
	// isoDate also matches what the server writes beyond the usual range, and a zone's name.
	isoDate = regexp.MustCompile(`(?i)^\d{4,}-\d\d?-\d\d?([ T][\d:.]+( ?[AP]M)?( ?[-+][\d:]+| ?[a-z]+| [a-z]+(/[a-z_-]+)+)?)?( [AB][CD])?$`)
	// dateWord matches the values that the server knows by name.
	dateWord = regexp.MustCompile(`(?i)^([-+]?infinity|epoch|now|today|tomorrow|yesterday)$`)
)

// takesDateText reports whether the field passes a source's own text to a date or timestamp column.
func (f *field) takesDateText() bool {
	isDate := f.kind == columnar.Date || f.kind == columnar.Timestamp || f.kind == columnar.TimestampTZ
	isText := f.from.Kind == columnar.String || f.from.Kind == columnar.JSON
	return isDate && isText && !f.array && f.binaryType == ""
}

// unambiguous returns a value's text in a spelling that the server cannot misread.
func (f *field) unambiguous(text []byte) ([]byte, *format.DataError) {
	switch {
	case f.takesDateText():
		return isoText(text)
	case f.base == "money" && !f.array && !f.money.local && hasDecimalComma(text):
		return nil, &format.DataError{Offset: format.Unplaced, Value: string(text), Reason: advice.Plain("has a comma that does not separate thousands"),
			Advice: advice.Textf("if it separates decimals, %s", advice.DeclareAs("decimal(38,2) decimal=,"))}
	}
	return text, nil
}

// isoText returns a date or timestamp in a spelling that the server can read in only one way.
func isoText(text []byte) ([]byte, *format.DataError) {
	text = bytes.TrimSpace(text)
	if spelling.IsPlainISO(text) {
		return text, nil
	}
	if canonical, kind := spelling.Temporal(nil, text, true); kind != 0 {
		return canonical, nil
	}
	if isoDate.Match(text) || dateWord.Match(text) {
		return text, nil
	}
	return nil, upsert.NotADate(text)
}
