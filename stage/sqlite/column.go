package sqlite

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// floatDigits is the number of decimal digits that a REAL always keeps.
const floatDigits = 15

// column is a column of a table. SQLite converts a value by the column's affinity, and may lose digits
// in that. So a column accepts only what it can return unchanged, and encodes each value in one way.
type column struct {
	name, declared string
	kind           columnar.Kind // 0 if the declared type says nothing about the values
	precision      int           // of a decimal, or 0 if it has none
	scale          int
	isText         bool   // it has TEXT affinity, so nothing is converted
	collation      string // of a key column

	notNull, hasDefault, generated, inferred bool

	dropped, mustBeEmpty bool // by an edit
}

var decimalType = regexp.MustCompile(`^(?:DECIMAL|NUMERIC|DECIMAL_TEXT)\s*\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\)$`)

// newColumn interprets a declared type. The cases follow the order of SQLite's rules for affinity.
func newColumn(name, declared string) *column {
	c := &column{name: name, declared: declared}
	upper := strings.ToUpper(declared)
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(upper, part) })
	}
	if m := decimalType.FindStringSubmatch(upper); m != nil {
		c.precision, _ = strconv.Atoi(m[1])
		c.scale, _ = strconv.Atoi(m[2])
	}
	c.isText = !has("INT") && has("CHAR", "CLOB", "TEXT")

	switch {
	case has("INT"):
		c.kind = columnar.Int64
	case has("JSON"):
		c.kind = columnar.JSON
	case c.isText && c.precision == 0:
		c.kind = columnar.String
	case has("BLOB"):
		c.kind = columnar.Binary
	case has("REAL", "FLOA", "DOUB"):
		c.kind = columnar.Float64
	case has("DECIMAL", "NUMERIC"):
		c.kind = columnar.Decimal
	default:
		c.kind = namedKinds[strings.Split(upper, "(")[0]]
	}
	return c
}

var namedKinds = map[string]columnar.Kind{
	"BOOLEAN": columnar.Bool, "BOOL": columnar.Bool, "DATE": columnar.Date, "TIME": columnar.Time,
	"DATETIME": columnar.Timestamp, "TIMESTAMP": columnar.Timestamp, "TIMESTAMPTZ": columnar.TimestampTZ,
}

var declarations = map[columnar.Kind]string{
	columnar.Bool: "BOOLEAN", columnar.Float32: "REAL", columnar.Float64: "REAL", columnar.Binary: "BLOB", columnar.Uint64: "DECIMAL_TEXT(20,0)",
	columnar.Date: "DATE", columnar.Time: "TIME", columnar.Timestamp: "DATETIME", columnar.TimestampTZ: "TIMESTAMPTZ",
	columnar.String: "TEXT", columnar.UUID: "TEXT",
}

// declare returns the type of a new column. A decimal whose values may not fit a number is text. The
// precision of an inferred one includes room for larger values, which its sample has not needed.
func declare(t columnar.Type, inferred bool) string {
	fitsNumber := t.Precision <= floatDigits || t.Precision <= columnar.Narrow && (inferred || t.Scale == 0)
	switch {
	case t.Kind == columnar.Decimal && fitsNumber:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Precision, t.Scale)
	case t.Kind == columnar.Decimal:
		return fmt.Sprintf("DECIMAL_TEXT(%d,%d)", t.Precision, t.Scale)
	case spelling.IsInteger(t.Kind) && t.Kind != columnar.Uint64:
		return "INTEGER"
	}
	return cmp.Or(declarations[t.Kind.Micros()], "JSON_TEXT")
}

// definition returns the column's part of a CREATE TABLE statement.
func (c *column) definition() string {
	text := quote(c.name)
	if c.inferred {
		text += inferredComment
	}
	text += " " + c.declared
	if c.notNull {
		text += " NOT NULL"
	}
	return text
}

// valueType returns the equivalent of the declared type, or the zero type.
func (c *column) valueType() columnar.Type {
	if c.kind == columnar.Decimal && c.precision == 0 {
		return columnar.Type{}
	}
	return columnar.Type{Kind: c.kind, Precision: c.precision, Scale: c.scale}
}

// encode implements upsert.Field.Encode.
func (c *column) encode(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) ([]byte, error) {
	from := cursor.Type().Kind
	if from == columnar.JSON && c.kind == columnar.JSON { // a JSON string keeps its quotes
		return new(jsontext.Encoder).Append(dst, b, cursor)
	}

	start := len(dst)
	dst, err := upsert.AppendText(dst, b, cursor)
	isFinal := from == c.kind && (from == columnar.Int64 || from == columnar.String || from == columnar.Date || from == columnar.Binary)
	if isFinal || err != nil {
		return dst, err
	}

	// Append the result behind the text, and move it into place.
	end := len(dst)
	dst, err = c.canonical(dst, dst[start:end], from)
	if err != nil {
		return nil, err
	}
	return append(dst[:start], dst[end:]...), nil
}

// canonical appends the encoding of a value, given as the text of a source's kind.
func (c *column) canonical(dst, text []byte, from columnar.Kind) ([]byte, error) {
	switch {
	case c.declared == "" && c.kind == 0:
		return appendUntyped(dst, text, from)
	case c.kind == columnar.Binary:
		return append(dst, text...), nil
	case from == columnar.Binary && !utf8.Valid(text):
		return nil, upsert.BadValue(text, "is binary, but the column is %s", c.declared)
	case c.kind == columnar.JSON && !json.Valid(text):
		return nil, upsert.BadValue(text, "is not JSON")
	case c.kind.Temporal():
		return c.appendTime(dst, text, from)
	case c.kind == columnar.Bool || spelling.IsNumber(c.kind):
		return c.appendNumber(dst, bytes.TrimSpace(text), from)
	}

	// Any other column without TEXT affinity converts the text that looks like a number.
	if _, err := strconv.ParseFloat(string(bytes.TrimSpace(text)), 64); !c.isText && err == nil && isDecimal(text) {
		if number, ok := appendExact(nil, text); !ok || !bytes.Equal(number, text) {
			return nil, upsert.BadValue(text, "would be changed by a column of type %s, which takes it for a number; make that column TEXT", c.declared)
		}
	}
	return append(dst, text...), nil
}

func (c *column) appendNumber(dst, text []byte, from columnar.Kind) ([]byte, error) {
	if bad := upsert.CheckCode(text); bad != nil {
		return nil, bad
	}

	var v columnar.Vector
	switch {
	case c.kind == columnar.Bool || from == columnar.Bool || c.kind == columnar.Int64 && bytes.ContainsAny(text, "tTfF"):
		if spelling.Parse(&v, columnar.Type{Kind: columnar.Bool}, text) != nil {
			break
		}
		if v.Bool[0] {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case c.isText:
		if spelling.Parse(&v, c.valueType(), text) == nil {
			return v.Append(dst, c.valueType(), 0)
		}
	case c.kind == columnar.Float64:
		f, err := strconv.ParseFloat(string(text), 64)
		if err == nil && !math.IsNaN(f) && upsert.FitsFloat(text, 64, from) { // SQLite would store NaN as NULL
			return appendValue(dst, f), nil
		}
	default:
		number, ok := appendExact(dst, text)
		if ok && (c.kind != columnar.Int64 || !bytes.ContainsAny(number[len(dst):], ".e")) {
			return number, nil
		}
	}

	bad := upsert.Inexact(text, c.declared, false)
	if c.inferred {
		bad.Advice = advice.Plain("to keep all its digits, declare the column as a string").Declaring("string")
	}
	return nil, bad
}

// parseInteger parses an int64. It looks for a fraction first, because package strconv allocates its errors.
func parseInteger(text []byte) (_ int64, ok bool) {
	if bytes.IndexByte(text, '.') >= 0 {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	return n, err == nil
}

// isDecimal tells the numbers of SQL from the others that package strconv accepts.
func isDecimal(text []byte) bool { return !bytes.ContainsAny(text, "xXnN_") }

// appendExact appends a number as a NUMERIC column returns it, if that has the same value.
func appendExact(dst, text []byte) (_ []byte, ok bool) {
	if n, isInteger := parseInteger(text); isInteger {
		return strconv.AppendInt(dst, n, 10), true
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil || !isDecimal(text) {
		return nil, false
	}
	if len(bytes.TrimRight(text, "0")) <= floatDigits && math.Abs(f) < 1e15 && !bytes.ContainsAny(text, "eE") {
		return appendValue(dst, f), true
	}

	exact, ok := new(big.Rat).SetString(string(text))
	if ok && exact.IsInt() && exact.Num().IsInt64() {
		return strconv.AppendInt(dst, exact.Num().Int64(), 10), true
	}
	shortest, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'e', -1, 64))
	return appendValue(dst, f), ok && exact.Cmp(shortest) == 0
}

// appendTime appends a date or time as SQLite's own functions write it. An instant is in UTC, and only a
// TIMESTAMPTZ has the offset. An integer stays as it is, since many applications store Unix times.
func (c *column) appendTime(dst, text []byte, from columnar.Kind) ([]byte, error) {
	if !from.Temporal() {
		if n, err := strconv.ParseInt(string(text), 10, 64); err == nil {
			return strconv.AppendInt(dst, n, 10), nil
		}

		var v columnar.Vector
		_, from = spelling.Temporal(nil, text, true)
		if from == 0 || spelling.Parse(&v, columnar.Type{Kind: from}, text) != nil {
			return nil, upsert.NotADate(text)
		}
		text, _ = v.Append(nil, columnar.Type{Kind: from}, 0) // it has just been parsed
	}

	from = from.Micros()
	hasClock := c.kind == columnar.Timestamp || c.kind == columnar.TimestampTZ
	switch {
	case from == c.kind && !hasClock:
		return append(dst, text...), nil
	case from == columnar.Time || !hasClock:
		return nil, upsert.Inexact(text, c.declared, false)
	}

	dst = append(dst, bytes.Replace(bytes.TrimSuffix(text, []byte("Z")), []byte("T"), []byte(" "), 1)...)
	if from == columnar.Date {
		dst = append(dst, " 00:00:00"...)
	}
	if c.kind == columnar.TimestampTZ {
		dst = append(dst, "+00:00"...)
	}
	return dst, nil
}

// A column without a type converts nothing, so the encoding of its values starts with their storage class.
const (
	numberClass = '#'
	textClass   = '\''
	blobClass   = 'x'
)

func appendUntyped(dst, text []byte, from columnar.Kind) ([]byte, error) {
	if number, ok := appendExact(append(dst, numberClass), text); ok && spelling.IsNumber(from) {
		return number, nil
	}
	if from == columnar.Binary {
		return append(append(dst, blobClass), text...), nil
	}
	return append(append(dst, textClass), text...), nil
}

// argument returns the parameter for an encoded value, which is nil for NULL.
func (c *column) argument(value []byte) any {
	isNumber := c.kind == columnar.Bool || spelling.IsNumber(c.kind) && !c.isText
	isBlob := c.kind == columnar.Binary
	if c.declared == "" && c.kind == 0 && value != nil {
		isNumber, isBlob, value = value[0] == numberClass, value[0] == blobClass, value[1:]
	}

	switch {
	case value == nil:
		return nil
	case isBlob:
		return value
	case isNumber:
		if n, isInteger := parseInteger(value); isInteger {
			return n
		}
		if f, err := strconv.ParseFloat(string(value), 64); err == nil {
			return f
		}
	}
	return string(value)
}

// stored returns the encoding of a value that was read from the column.
func (c *column) stored(value any) []byte {
	encoded := []byte{}
	switch value.(type) {
	case nil:
		return nil
	case string:
		encoded = append(encoded, textClass)
	case []byte:
		encoded = append(encoded, blobClass)
	default:
		encoded = append(encoded, numberClass)
	}

	if encoded = appendValue(encoded, value); c.declared == "" {
		return encoded
	}
	return encoded[1:]
}

// appendValue appends the text of a value of the driver. A whole REAL looks like the INTEGER that equals it.
func appendValue(dst []byte, value any) []byte {
	switch v := value.(type) {
	case int64:
		return strconv.AppendInt(dst, v, 10)
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<63 {
			return strconv.AppendInt(dst, int64(v), 10)
		}
		if math.Abs(v) >= 1e-6 && math.Abs(v) < 1<<63 {
			return strconv.AppendFloat(dst, v, 'f', -1, 64)
		}
		return strconv.AppendFloat(dst, v, 'e', -1, 64)
	case string:
		return append(dst, v...)
	case []byte:
		return append(dst, v...)
	}
	return dst
}
