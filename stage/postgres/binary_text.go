package postgres

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
)

// appendTextOf converts a value from PostgreSQL's binary form to a text that the server reads as
// the same value, and appends that. base names the value's type, and must be a key of kinds.
func appendTextOf(dst []byte, base string, value []byte) []byte {
	order := binary.BigEndian
	switch kind := kinds[base]; kind {
	case columnar.Bool:
		return strconv.AppendBool(dst, value[0] != 0)
	case columnar.Int16:
		return strconv.AppendInt(dst, int64(int16(order.Uint16(value))), 10)
	case columnar.Int32:
		return strconv.AppendInt(dst, int64(int32(order.Uint32(value))), 10)
	case columnar.Int64:
		return strconv.AppendInt(dst, int64(order.Uint64(value)), 10)
	case columnar.Float32:
		return columnar.AppendFloat32(dst, math.Float32frombits(order.Uint32(value)))
	case columnar.Float64:
		return columnar.AppendFloat64(dst, math.Float64frombits(order.Uint64(value)))
	case columnar.UUID:
		return columnar.AppendUUID(dst, columnar.Int128OfBytes([16]byte(value)))
	case columnar.Binary:
		return hex.AppendEncode(append(dst, `\x`...), value)
	case columnar.Decimal:
		return appendNumericText(dst, value)
	case columnar.Date, columnar.Time, columnar.Timestamp, columnar.TimestampTZ:
		return appendTimeText(dst, kind, value)
	}

	// The binary form of a string or JSON value is its text.
	if base == "jsonb" {
		value = value[1:] // skip the version byte
	}
	return append(dst, value...)
}

// appendTimeText appends the text of a date, time or timestamp that is in binary form.
func appendTimeText(dst []byte, kind columnar.Kind, value []byte) []byte {
	// Try the formatters of columnar first. The calls of min keep infinity from overflowing when
	// the epoch is added; the result is still out of range.
	var text []byte
	var outOfRange error
	var seconds, micros int64 // since 2000
	if kind == columnar.Date {
		days := int32(binary.BigEndian.Uint32(value))
		text, outOfRange = columnar.AppendDate(dst, min(days, columnar.MaxDate)+epochDays)
		seconds = int64(days) * 86400
	} else {
		micros = int64(binary.BigEndian.Uint64(value))
		text, outOfRange = appendMicros(dst, kind, min(micros, columnar.MaxTimestamp))
	}
	if outOfRange == nil {
		return text
	}

	// The value may be infinite, or the time 24:00:00.
	for word, form := range specialValues[kind] {
		if form == string(value) {
			return append(dst, word...)
		}
	}

	// What remains is a year outside 1 to 9999. Go's year 0 is 1 BC.
	t := time.Unix(epochDays*86400+seconds+micros/1e6, micros%1e6*1000).UTC()
	year, era := t.Year(), ""
	if year < 1 {
		year, era = 1-year, " BC"
	}
	return fmt.Appendf(dst, "%04d%s%s", year, t.Format(afterYear[kind]), era)
}

// afterYear has the time layout of everything that follows the year.
var afterYear = map[columnar.Kind]string{
	columnar.Date: "-01-02", columnar.Timestamp: "-01-02 15:04:05.999999", columnar.TimestampTZ: "-01-02 15:04:05.999999-07",
}

// appendMicros appends the text of a time or timestamp, given in microseconds since midnight or
// since 2000. It fails if the value is outside the range of columnar.
func appendMicros(dst []byte, kind columnar.Kind, micros int64) ([]byte, error) {
	switch kind {
	case columnar.Time:
		return columnar.AppendTime(dst, micros)
	case columnar.Timestamp:
		return columnar.AppendTimestamp(dst, micros+epochMicros)
	}
	return columnar.AppendTimestampTZ(dst, micros+epochMicros)
}

// appendNumericText appends the text of a numeric in binary form, which is four 16-bit header words
// followed by digits in base 10000. It reverses appendNumeric. It need not handle infinity, which a
// numeric that declares its precision cannot hold.
func appendNumericText(dst, value []byte) []byte {
	word := func(i int) int { return int(binary.BigEndian.Uint16(value[2*i:])) }
	count := word(0)
	weight := int(int16(word(1)))
	sign := word(2)
	scale := word(3)
	if sign > negative {
		return append(dst, "NaN"...)
	}

	// digit returns the decimal digit that counts 10^power.
	digit := func(power int) byte {
		group := weight - power>>2
		if group < 0 || group >= count {
			return '0'
		}
		return '0' + byte(word(4+group)/[...]int{1, 10, 100, 1000}[power&3]%10)
	}

	if sign == negative {
		dst = append(dst, '-')
	}

	// Skip leading zeros, but keep one digit before the point.
	power := max(4*weight+3, 0)
	for power > 0 && digit(power) == '0' {
		power--
	}

	for ; power >= -scale; power-- {
		if power == -1 {
			dst = append(dst, '.')
		}
		dst = append(dst, digit(power))
	}
	return dst
}
