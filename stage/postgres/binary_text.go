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

// appendTextOf appends a text that the server reads as the value of a type in kinds that has a binary form.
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
	if base == "jsonb" {
		value = value[1:] // the version
	}
	return append(dst, value...)
}

func appendTimeText(dst []byte, kind columnar.Kind, value []byte) []byte {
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
	for word, form := range specialValues[kind] {
		if form == string(value) {
			return append(dst, word...)
		}
	}
	t := time.Unix(epochDays*86400+seconds+micros/1e6, micros%1e6*1000).UTC()
	year, era := t.Year(), ""
	if year < 1 {
		year, era = 1-year, " BC"
	}
	return fmt.Appendf(dst, "%04d%s%s", year, t.Format(afterYear[kind]), era)
}

var afterYear = map[columnar.Kind]string{
	columnar.Date: "-01-02", columnar.Timestamp: "-01-02 15:04:05.999999", columnar.TimestampTZ: "-01-02 15:04:05.999999-07",
}

func appendMicros(dst []byte, kind columnar.Kind, micros int64) ([]byte, error) {
	switch kind {
	case columnar.Time:
		return columnar.AppendTime(dst, micros)
	case columnar.Timestamp:
		return columnar.AppendTimestamp(dst, micros+epochMicros)
	}
	return columnar.AppendTimestampTZ(dst, micros+epochMicros)
}

// appendNumericText reverses appendNumeric. A numeric that declares its precision is never infinite.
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
