package upsert

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// Inexact returns the error for a value that a column of the declared type would round. hasMicros means
// that it is a time or timestamp in microseconds, which is the finest that a SQL server has.
func Inexact(value []byte, declared string, hasMicros bool) *format.DataError {
	bad := &format.DataError{Offset: format.Unplaced, Value: string(value), Reason: advice.Textf("cannot be stored exactly as %s", declared),
		Advice: advice.Plain("correct the value or change the column's type")}

	if _, kind := spelling.Temporal(nil, value, true); hasMicros && kind != 0 && spelling.NeedsRounding(columnar.Type{Kind: kind}, value) {
		declaration := kind.String() + " cast=lossy"
		bad.Advice = advice.Textf("to truncate it to microseconds, declare the column as %q", declaration).Declaring(declaration)
	}
	return bad
}

// NotADate returns the error for a text that is no date or timestamp, or one of several.
func NotADate(value []byte) *format.DataError {
	fix := advice.Plain("write it like 2026-01-31 08:15:00, or declare the column with its format")
	t := columnar.Type{Kind: columnar.Date}
	return &format.DataError{Offset: format.Unplaced, Value: string(value), Reason: advice.Plain("is not a date or timestamp with a known format"),
		Advice: format.AdviseType(t, value, fix)}
}

// CheckCode returns an error if a text for a number column has leading zeros, which the server would drop.
func CheckCode(text []byte) *format.DataError {
	if len(text) < 2 || text[0] != '0' || text[1] < '0' || text[1] > '9' {
		return nil
	}
	return &format.DataError{Offset: format.Unplaced, Value: string(text), Reason: advice.Plain("would lose its leading zeros in the table's number column"),
		Advice: advice.Plain("if it is a code, change that column to text; if it is a number, declare it as one, or cast it in the select list")}
}
