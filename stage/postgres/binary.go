package postgres

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"

	"github.com/clinkctl/clinkctl/columnar"
)

// The binary format is described in the PostgreSQL manual, under COPY.
const (
	binaryHeader  = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"
	binaryTrailer = "\xff\xff"
	binaryNull    = "\xff\xff\xff\xff"
	jsonbVersion  = 1
	negative      = 0x4000 // the sign of a numeric

	microsPerDay = 86400 * 1_000_000
	epochDays    = 10957 // from 1970-01-01 to PostgreSQL's epoch, 2000-01-01
	epochMicros  = epochDays * microsPerDay
)

// specialValues has the binary forms of values that the parsers of columnar do not know. They are
// common enough that they should not force a load into the slower text format.
var specialValues = map[columnar.Kind]map[string]string{
	columnar.Date:        {"infinity": "\x7f\xff\xff\xff", "-infinity": "\x80\x00\x00\x00"},
	columnar.Timestamp:   infiniteTimestamps,
	columnar.TimestampTZ: infiniteTimestamps,
	columnar.Time:        {"24:00:00": "\x00\x00\x00\x14\x1d\xd7\x60\x00"},
	columnar.Decimal:     {"NaN": "\x00\x00\x00\x00\xc0\x00\x00\x00"},
}

var infiniteTimestamps = map[string]string{
	"infinity":  "\x7f\xff\xff\xff\xff\xff\xff\xff",
	"-infinity": "\x80\x00\x00\x00\x00\x00\x00\x00",
}

// appendBinary converts a value's text to the binary form of the field's type, and appends that. It
// appends nothing and reports false if the server has to parse the text.
func (f *field) appendBinary(dst, text []byte) ([]byte, bool) {
	return appendBinaryOf(dst, text, f.kind, f.base)
}

// appendBinaryOf is appendBinary for a column's kind and base type.
func appendBinaryOf(dst, text []byte, kind columnar.Kind, base string) ([]byte, bool) {
	out, ok := appendParsed(dst, text, kind, base)
	if !ok {
		form, known := specialValues[kind][string(text)]
		return append(dst, form...), known
	}
	return out, true
}

// appendParsed parses text as a kind, and appends the binary form. If it reports false,
// the returned slice may end in garbage and must be discarded.
func appendParsed(dst, text []byte, kind columnar.Kind, base string) ([]byte, bool) {
	order := binary.BigEndian
	switch kind {
	case columnar.String:
		return append(dst, text...), true
	case columnar.JSON:
		if base == "jsonb" {
			dst = append(dst, jsonbVersion)
		}
		return append(dst, text...), true
	case columnar.Bool:
		switch string(text) {
		case "t", "true", "True", "TRUE", "1":
			return append(dst, 1), true
		case "f", "false", "False", "FALSE", "0":
			return append(dst, 0), true
		}
	case columnar.Int16:
		v, err := columnar.ParseInt(text, kind)
		return order.AppendUint16(dst, uint16(v)), err == nil
	case columnar.Int32:
		v, err := columnar.ParseInt(text, kind)
		return order.AppendUint32(dst, uint32(v)), err == nil
	case columnar.Int64:
		v, err := columnar.ParseInt64(text)
		return order.AppendUint64(dst, uint64(v)), err == nil
	case columnar.Float32:
		v, err := columnar.ParseFloat32(text)
		return order.AppendUint32(dst, math.Float32bits(v)), err == nil && (v != 0 || isZero(text))
	case columnar.Float64:
		v, err := columnar.ParseFloat64(text)
		return order.AppendUint64(dst, math.Float64bits(v)), err == nil && (v != 0 || isZero(text))
	case columnar.Decimal:
		return appendNumeric(dst, text)
	case columnar.Date:
		v, err := columnar.ParseDate(text)
		return order.AppendUint32(dst, uint32(v-epochDays)), err == nil
	case columnar.Time:
		v, err := columnar.ParseTime(text)
		return order.AppendUint64(dst, uint64(v)), err == nil
	case columnar.Timestamp:
		v, err := columnar.ParseTimestamp(text)
		return order.AppendUint64(dst, uint64(v-epochMicros)), err == nil
	case columnar.TimestampTZ:
		v, err := columnar.ParseTimestampTZ(text)
		return order.AppendUint64(dst, uint64(v-epochMicros)), err == nil
	case columnar.UUID:
		v, err := columnar.ParseUUID(text)
		return order.AppendUint64(order.AppendUint64(dst, uint64(v.Hi)), v.Lo), err == nil
	case columnar.Binary:
		if digits, ok := bytes.CutPrefix(text, []byte(`\x`)); ok {
			dst, err := hex.AppendDecode(dst, digits)
			return dst, err == nil
		}
	}
	return dst, false
}

// isZero reports whether a number's text has no digit but 0. That distinguishes a true zero from a
// number that underflows to zero.
func isZero(number []byte) bool { return !bytes.ContainsAny(number, "123456789") }

// appendNumeric encodes a plain decimal as 16-bit words: the digit count, the weight (exponent) of
// the first digit, the sign, the scale, and the digits in base 10000. For example, 12345.6 has the
// digits 1, 2345 and 6000, and the weight 1. It reports false for other notations, such as 1e5.
func appendNumeric(dst, text []byte) ([]byte, bool) {
	var sign int
	if len(text) > 0 && text[0] == '-' {
		sign, text = negative, text[1:]
	}

	// Count the decimal digits before and after the point.
	whole, scale := len(text), 0
	if point := bytes.IndexByte(text, '.'); point >= 0 {
		whole, scale = point, len(text)-point-1
	}
	if whole == 0 || len(text) > 1000 {
		return dst, false
	}

	groups := (whole + 3) / 4
	for _, word := range [...]int{groups + (scale+3)/4, groups - 1, sign, scale} {
		dst = binary.BigEndian.AppendUint16(dst, uint16(word))
	}

	// Groups of four decimal digits are aligned at the point. The first group is therefore padded
	// with zeros on the left, and the last one on the right.
	group, filled := uint16(0), groups*4-whole
	for i, c := range text {
		if i == whole {
			continue
		}
		if !isDigit(c) {
			return dst, false
		}

		group = group*10 + uint16(c-'0')
		filled++
		if filled == 4 {
			dst = binary.BigEndian.AppendUint16(dst, group)
			group, filled = 0, 0
		}
	}

	if filled > 0 {
		dst = binary.BigEndian.AppendUint16(dst, group*[...]uint16{1: 1000, 100, 10}[filled])
	}
	return dst, true
}
