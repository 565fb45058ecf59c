package mysql

import (
	"bytes"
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
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// encode implements upsert.Field.Encode. It appends the cursor's next value to dst as canonical
// text, and fails if the column cannot store the value exactly. Even in strict mode the server
// would round numbers and times silently, so they are validated here.
func (c *column) encode(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) (_ []byte, err error) {
	start, from := len(dst), cursor.Type().Kind
	switch {
	case c.kind == columnar.JSON && from != columnar.String:
		dst, err = new(jsontext.Encoder).Append(dst, b, cursor)
	case c.kind == columnar.Float64 && from == columnar.Float32 && !c.fixedPoint():
		// Widen the number before printing it, so that the DOUBLE gets exactly the same value.
		i, _ := cursor.Next()
		dst = columnar.AppendFloat64(dst, float64(cursor.Vector().F32[i]))
	default:
		dst, err = upsert.AppendText(dst, b, cursor)
	}
	if err != nil {
		return nil, err
	}

	text := dst[start:]
	if c.signedZero && string(text) == "-0.0" {
		return dst, nil
	}

	keepsZeros := c.base == "bit" || c.base == "year" || c.fromMySQL
	if from.Spans() && spelling.IsNumber(c.kind) && !keepsZeros && !strings.Contains(c.declared, "zerofill") {
		if bad := upsert.CheckCode(text); bad != nil {
			return nil, bad
		}
	}

	if c.isDate() && from.Spans() && !c.fromMySQL {
		dst, err = respellDate(dst[:start], text)
		if err != nil {
			return nil, err
		}
		text = dst[start:]
	}
	if c.serverZone != "" && !hasOffset(text) {
		return nil, c.refuseLocalTime(text)
	}

	// both has the original text, followed by its canonical spelling.
	both, ok := c.appendCanonical(dst, text)
	if !ok && c.fromMySQL && c.isDate() {
		both, ok = c.appendUnusualDate(dst, text)
	}

	// An ENUM's empty value is not a label, but may be copied from another ENUM.
	if len(text) == 0 && c.fromEnum && c.lacksEmptyLabel() {
		return dst, nil
	}

	losesDigits := ok && c.isFloat() && !c.ownType && !c.fitsFloat(text, from)
	if !ok || losesDigits {
		return nil, upsert.Inexact(text, c.declared, c.hasMicros())
	}

	// Move the canonical spelling over the original text.
	dst = append(both[:start], both[len(dst):]...)

	// Only the server knows which characters beyond ASCII a smaller character set has.
	if c.charset != "" && c.charset != "utf8mb4" && utf8.RuneCount(dst[start:]) != len(dst)-start {
		return dst, upsert.ErrUnchecked
	}
	return dst, nil
}

func (c *column) isFloat() bool { return c.kind == columnar.Float32 || c.kind == columnar.Float64 }
func (c *column) isDate() bool  { return c.kind == columnar.Date || c.kind == columnar.Timestamp }

// hasMicros reports whether the column is a time or timestamp with six fractional digits.
func (c *column) hasMicros() bool {
	return (c.kind == columnar.Time || c.kind == columnar.Timestamp) && c.scale == 6
}

// fixedPoint reports whether a float column is declared as FLOAT(M,D) or DOUBLE(M,D).
func (c *column) fixedPoint() bool { return strings.Contains(c.declared, ",") }

// fitsFloat reports whether a float column keeps the digits of text, which is a valid number from a
// source column of the kind from.
func (c *column) fitsFloat(text []byte, from columnar.Kind) bool {
	bits := 64
	if c.kind == columnar.Float32 {
		bits = 32
	}

	if c.fixedPoint() {
		v, _ := strconv.ParseFloat(string(text), bits)
		_, fraction, _ := strings.Cut(strconv.FormatFloat(v, 'f', -1, bits), ".")
		if len(fraction) > c.scale || math.Abs(v) >= math.Pow10(c.precision-c.scale) {
			return false
		}
	}

	if c.fromDecimal {
		from = columnar.Decimal
	}
	return upsert.FitsFloat(text, bits, from)
}

// appendCanonical appends the canonical spelling of a value, such as 3 for the integer 3.0, so that
// equal values have equal bytes. It reports whether the column can hold the value.
func (c *column) appendCanonical(dst, text []byte) ([]byte, bool) {
	// An unsigned number cannot be negative. The test of charset excludes an ENUM or SET that has
	// "unsigned" in a label.
	if len(text) > 0 && text[0] == '-' && c.charset == "" && strings.Contains(c.declared, "unsigned") {
		return dst, false
	}

	switch c.kind {
	case columnar.Int64, columnar.Uint64:
		return c.appendInteger(dst, text)
	case columnar.Float32, columnar.Float64:
		v, err := columnar.ParseFloat64(text)
		if c.kind == columnar.Float32 {
			v = float64(float32(v))
		}
		if v == 0 {
			v = 0 // turns -0 into 0, because they are the same key
		}
		return columnar.AppendFloat64(dst, v), err == nil && !math.IsNaN(v) && !math.IsInf(v, 0)
	case columnar.Decimal:
		return c.appendDecimal(dst, text)
	case columnar.Date, columnar.Timestamp:
		return c.appendTimestamp(dst, text)
	case columnar.Time:
		m := duration.FindStringSubmatch(string(text))
		if m == nil {
			return dst, false
		}

		const maxHours = 838
		sign := m[1]
		hours := integer(m[2])
		minutesAndSeconds := m[3]
		fraction := strings.TrimRight(m[4], "0")
		fits := hours <= maxHours && len(fraction) <= c.scale
		return fmt.Appendf(dst, "%s%02d%s.%.6s", sign, hours, minutesAndSeconds, fraction+"000000"), fits
	case columnar.UUID:
		v, err := columnar.ParseUUID(text)
		return columnar.AppendUUID(dst, v), err == nil
	case columnar.JSON:
		return append(dst, text...), json.Valid(text)
	}
	return c.appendString(dst, text)
}

var (
	// duration matches a TIME, which may be negative or longer than a day.
	duration = regexp.MustCompile(`^(-?)(\d{1,3})(:[0-5]\d:[0-5]\d)(?:\.(\d+))?$`)

	// number matches a decimal number with an optional exponent.
	number = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,3})?$`)
)

// appendInteger appends the canonical spelling of an integer, and reports whether it is valid and
// in the column's range. A boolean becomes 1 or 0.
func (c *column) appendInteger(dst, text []byte) ([]byte, bool) {
	v, err := columnar.ParseInt(text, c.kind)
	if err != nil {
		truth, notBool := columnar.ParseBool(text)
		switch {
		case notBool != nil:
			v, err = columnar.ParseNarrow(text, columnar.Narrow, 0) // such as 3.0
		case truth:
			v, err = 1, nil
		default:
			v, err = 0, nil
		}
	}

	// c.precision is the column's width in bits.
	if c.kind == columnar.Uint64 {
		return strconv.AppendUint(dst, uint64(v), 10), err == nil && uint64(v)>>c.precision == 0 && text[0] != '-'
	}

	// A signed value fits if all bits from the column's sign bit upwards are the same.
	inRange := v>>(c.precision-1) == v>>63
	if c.base == "year" && v != 0 {
		inRange = inRange && 1901 <= v && v <= 2155
	}
	return strconv.AppendInt(dst, v, 10), err == nil && inRange
}

// appendDecimal appends a number with exactly the column's scale, and reports whether it is valid
// and fits without rounding.
func (c *column) appendDecimal(dst, text []byte) ([]byte, bool) {
	if c.precision <= columnar.MaxPrecision {
		v, err := columnar.ParseDecimal(text, c.precision, c.scale)
		return columnar.AppendDecimal(dst, v, c.scale), err == nil
	}

	// The column has more digits than a columnar decimal, so use arbitrary precision.
	if !number.Match(text) {
		return dst, false
	}
	v, ok := new(big.Rat).SetString(string(text))
	if !ok {
		return dst, false
	}

	scale, _ := v.FloatPrec()
	whole, _, _ := strings.Cut(strings.TrimLeft(v.FloatString(c.scale), "-0"), ".")
	return append(dst, v.FloatString(c.scale)...), scale <= c.scale && len(whole) <= c.precision-c.scale
}

// appendTimestamp appends the canonical spelling of a value for a DATE, DATETIME or TIMESTAMP, and
// reports whether the column holds it exactly. A value with an offset is converted to the session's
// zone.
func (c *column) appendTimestamp(dst, text []byte) ([]byte, bool) {
	const second, day = 1_000_000, 86400 * 1_000_000 // in microseconds

	var micros int64
	var err error
	var isInstant bool
	if len(text) <= len("2006-01-02") {
		var days int32
		days, err = columnar.ParseDate(text)
		micros = int64(days) * day
	} else if hasOffset(text) {
		isInstant = true
		micros, err = columnar.ParseTimestampTZ(text)
	} else {
		micros, err = columnar.ParseTimestamp(text)
	}

	micros, instant, ok := c.inZone(micros, isInstant)
	if err != nil || !ok {
		return dst, false
	}

	// A TIMESTAMP ranges from one second after the Unix epoch to January 2038.
	if c.base == "timestamp" && (instant < second || instant/second > math.MaxInt32) {
		return dst, false
	}

	if c.kind == columnar.Date {
		dst, err = columnar.AppendDate(dst, int32(micros/day))
		return dst, err == nil && micros%day == 0
	}
	dst, err = columnar.AppendTimestamp(dst, micros)
	return dst, err == nil && micros%int64(math.Pow10(6-c.scale)) == 0
}

// appendString appends a text or binary value as the server would return it, and reports whether
// the column can hold it.
func (c *column) appendString(dst, text []byte) ([]byte, bool) {
	// The catalog shows a character such as an emoji as ? in the labels of an ENUM or SET. If there
	// is such a label, only the server can tell whether the value is valid.
	if c.labels != nil && bytes.ContainsFunc(text, func(r rune) bool { return r > 0xffff }) {
		return append(dst, text...), strings.Contains(c.declared, "?")
	}

	switch c.base {
	case "enum":
		return append(dst, text...), slices.Contains(c.labels, string(text))
	case "set": // the server returns the labels in the order of their declaration
		given := strings.FieldsFunc(string(text), func(r rune) bool { return r == ',' })
		known := slices.DeleteFunc(slices.Clone(c.labels), func(m string) bool { return !slices.Contains(given, m) })
		return append(dst, strings.Join(known, ",")...), len(known) == len(given)
	case "binary": // the server pads the value with zero bytes too
		return append(append(dst, text...), make([]byte, max(0, c.length-len(text)))...), len(text) <= c.length
	case "char":
		text = bytes.TrimRight(text, " ")
	}

	// The limit of a TEXT is in bytes, but other character sets may need fewer bytes than UTF-8. For
	// them, as for CHAR and VARCHAR, count the characters.
	fits := c.length == 0 || len(text) <= c.length
	if !fits {
		isOtherCharset := c.charset != "" && !strings.HasPrefix(c.charset, "utf8")
		inCharacters := strings.HasSuffix(c.base, "char") || isOtherCharset
		fits = inCharacters && utf8.RuneCount(text) <= c.length
	}
	return append(dst, text...), fits && (c.charset == "" || utf8.Valid(text))
}

// argument returns what to bind for an encoded value. Integers must not be sent as strings, which
// the server may compare as doubles.
func (c *column) argument(value []byte) any {
	if value == nil {
		return nil
	}

	if c.kind == columnar.Int64 || c.kind == columnar.Uint64 {
		if v, err := columnar.ParseInt(value, c.kind); err == nil {
			if c.kind == columnar.Uint64 {
				return uint64(v)
			}
			return v
		}
	}

	// As a float32, the largest value of a FLOAT(M,D) may round up to a number that the server
	// refuses. Send the limit itself instead.
	if c.kind == columnar.Float32 && c.fixedPoint() {
		limit := math.Pow10(c.precision-c.scale) - math.Pow10(-c.scale)
		if v, _ := columnar.ParseFloat64(value); math.Abs(v) == float64(float32(limit)) {
			return math.Copysign(limit, v)
		}
	}
	return value
}

// operand returns the placeholder with which to compare a key column.
func (c *column) operand() string {
	if c.kind == columnar.Decimal {
		return fmt.Sprintf("CAST(? AS decimal(%d,%d))", c.precision, c.scale)
	}
	return "?"
}

// output returns the expression that reads the column in full precision.
func (c *column) output() string {
	switch c.base {
	case "bit":
		return "CAST(" + quoteName(c.name) + " AS unsigned)"
	case "float":
		return quoteName(c.name) + " + 0e0"
	}
	return quoteName(c.name)
}

// canonical returns a value that was read from the table in the spelling that encode gives it.
// NULL, and a value that has no such spelling, are returned unchanged.
func (c *column) canonical(stored []byte) []byte {
	value, ok := c.appendCanonical([]byte{}, stored)
	if !ok && c.isDate() {
		value, ok = c.appendUnusualDate([]byte{}, stored)
	}
	if ok && stored != nil {
		return value
	}
	return stored
}

// same reports whether a value that was read from the table equals a result of encode. nil is NULL,
// and equals only nil.
func (c *column) same(stored, encoded []byte) bool {
	if stored == nil || encoded == nil {
		return stored == nil && encoded == nil
	}
	return bytes.Equal(stored, encoded) || bytes.Equal(c.normalized(stored), c.normalized(encoded))
}

// normalized returns the same bytes for an encoded value and for what the server stores of it.
func (c *column) normalized(value []byte) []byte {
	var document any
	if c.base != "json" || json.Unmarshal(value, &document) != nil {
		return c.canonical(value)
	}

	sorted, _ := json.Marshal(document) // MySQL reorders a document's keys and reformats it
	return sorted
}
