package mysql

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

var errDamagedJSON = errors.New("the JSON value is damaged")

// appendJSON appends the text that MySQL returns for a document in its binary format.
//
// https://dev.mysql.com/doc/dev/mysql-server/latest/json__binary_8h.html
func appendJSON(dst, document []byte) (_ []byte, err error) {
	if len(document) == 0 { // a lenient sql_mode stores this in a NOT NULL column
		return append(dst, "null"...), nil
	}

	// The functions below leave bounds checks to the runtime. Clipping the slice keeps them from
	// reading past the document.
	defer func() {
		if recover() != nil { // an offset is out of range
			err = errDamagedJSON
		}
	}()
	return appendJSONValue(dst, document[0], slices.Clip(document[1:])), nil
}

// appendJSONValue appends the text of the value at the start of data, whose type byte is kind. It
// panics if the value is damaged.
func appendJSONValue(dst []byte, kind byte, data []byte) []byte {
	switch kind {
	case replication.JSONB_SMALL_OBJECT, replication.JSONB_SMALL_ARRAY:
		return appendJSONMembers(dst, data, 2, kind == replication.JSONB_SMALL_OBJECT)
	case replication.JSONB_LARGE_OBJECT, replication.JSONB_LARGE_ARRAY:
		return appendJSONMembers(dst, data, 4, kind == replication.JSONB_LARGE_OBJECT)
	case replication.JSONB_LITERAL:
		return append(dst, [...]string{"null", "true", "false"}[data[0]]...)
	case replication.JSONB_INT16, replication.JSONB_INT32, replication.JSONB_INT64:
		unused := 64 - 8*jsonSizes[kind] // shifting by these bits extends the sign
		return strconv.AppendInt(dst, int64(protocol.FixedLengthInt(data[:jsonSizes[kind]]))<<unused>>unused, 10)
	case replication.JSONB_UINT16, replication.JSONB_UINT32, replication.JSONB_UINT64:
		return strconv.AppendUint(dst, protocol.FixedLengthInt(data[:jsonSizes[kind]]), 10)
	case replication.JSONB_DOUBLE:
		return appendJSONDouble(dst, protocol.ParseBinaryFloat64(data))
	case replication.JSONB_STRING:
		return appendJSONString(dst, lengthPrefixed(data))
	}
	return appendOpaque(dst, data[0], lengthPrefixed(data[1:]))
}

// jsonSizes has the size in bytes of literals and integers, and 0 for other types.
var jsonSizes = [256]int{replication.JSONB_LITERAL: 1, replication.JSONB_INT16: 2, replication.JSONB_UINT16: 2,
	replication.JSONB_INT32: 4, replication.JSONB_UINT32: 4, replication.JSONB_INT64: 8, replication.JSONB_UINT64: 8}

// lengthPrefixed reads a variable-length size at the start of data, and returns that many of the
// following bytes.
func lengthPrefixed(data []byte) []byte {
	length, n := binary.Uvarint(data)
	return data[n:][:length]
}

// appendJSONMembers appends an object or array. Its encoding starts with the number of members and
// the total size, then an entry for each key of an object, and then an entry for each value. width
// is the size in bytes of the counts and offsets.
func appendJSONMembers(dst, data []byte, width int, isObject bool) []byte {
	number := func(at, width int) int { return int(protocol.FixedLengthInt(data[at : at+width])) }
	keyEntrySize := width + 2   // an offset and a 16-bit length
	valueEntrySize := 1 + width // a type byte and an offset

	count := number(0, width)
	keys := 2 * width
	values := keys
	brackets := "[]"
	if isObject {
		values = keys + count*keyEntrySize
		brackets = "{}"
	}

	dst = append(dst, brackets[0])
	for i := range count {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		if isObject {
			keyEntry := keys + i*keyEntrySize
			key := data[number(keyEntry, width):][:number(keyEntry+width, 2)]
			dst = append(appendJSONString(dst, key), ": "...)
		}

		// A value that is small enough takes the place of its offset.
		entry := values + i*valueEntrySize
		kind, at := data[entry], entry+1
		isInline := jsonSizes[kind] > 0 && jsonSizes[kind] <= width
		if !isInline {
			at = number(at, width)
		}
		dst = appendJSONValue(dst, kind, data[at:])
	}
	return append(dst, brackets[1])
}

// appendJSONString appends a quoted string. Like MySQL, it escapes only quotes, backslashes and
// control characters.
func appendJSONString(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, c := range text {
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if i := strings.IndexByte("\"\\\b\f\n\r\t", c); i >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[i])
		} else {
			dst = fmt.Appendf(dst, `\u%04x`, c)
		}
	}
	return append(dst, '"')
}

// appendJSONDouble appends a double as MySQL prints it: tiny numbers and huge integers with an
// exponent, as in 1e15, and other integers with a fraction, as in 2.0.
func appendJSONDouble(dst []byte, f float64) []byte {
	digits, power, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
	exponent := dbconn.Integer(power)
	whole := f == math.Trunc(f)

	switch {
	case exponent < -15, exponent >= 15 && whole:
		return fmt.Appendf(dst, "%se%d", digits, exponent)
	case whole:
		return strconv.AppendFloat(dst, f, 'f', 1, 64)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, 64)
}

// appendOpaque appends a value that has kept its SQL type, kind, inside the document.
func appendOpaque(dst []byte, kind byte, data []byte) []byte {
	switch kind {
	case protocol.MYSQL_TYPE_NEWDECIMAL:
		precision, scale := int(data[0]), int(data[1])
		return appendDecimal(dst, data[2:], precision, scale)
	case protocol.MYSQL_TYPE_DATE, protocol.MYSQL_TYPE_TIME, protocol.MYSQL_TYPE_DATETIME, protocol.MYSQL_TYPE_TIMESTAMP:
		return strconv.AppendQuote(dst, packedTime(kind, protocol.ParseBinaryInt64(data)))
	case protocol.MYSQL_TYPE_VAR_STRING:
		return appendJSONString(dst, data)
	}

	// MySQL prints all other types as base64, in lines of 76 characters.
	lines := slices.Collect(slices.Chunk(base64.StdEncoding.AppendEncode(nil, data), 76))
	return appendJSONString(dst, fmt.Appendf(nil, "base64:type%d:%s", kind, bytes.Join(lines, []byte("\n"))))
}

// packedTime formats a date or time that MySQL has packed into an integer. The low 24 bits are the
// microseconds. Above them are six bits each for the second and the minute, then the hour and any
// date.
func packedTime(kind byte, packed int64) string {
	if packed < 0 {
		return "-" + packedTime(kind, -packed)
	}

	fields, micros := packed>>24, packed&(1<<24-1)
	switch kind {
	case protocol.MYSQL_TYPE_DATE:
		return string(appendDatetime(nil, fields)[:len(time.DateOnly)])
	case protocol.MYSQL_TYPE_TIME:
		return fmt.Sprintf("%02d:%02d:%02d.%06d", fields>>12, fields>>6&63, fields&63, micros)
	}
	return fmt.Sprintf("%s.%06d", appendDatetime(nil, fields), micros)
}

// appendDecimal appends the text of a DECIMAL in MySQL's binary format.
func appendDecimal(dst, data []byte, precision, scale int) []byte {
	// To store the sign, MySQL sets the first bit, and then inverts all bits of a negative number.
	data = bytes.Clone(data)
	if data[0]&0x80 == 0 {
		dst = append(dst, '-')
		for i := range data {
			data[i] = ^data[i]
		}
	}
	data[0] &^= 0x80

	// The digits are in groups of nine, counted from the decimal point. A full group takes four
	// bytes, and the shorter groups at either end take one byte for every two digits, rounded up.
	whole := precision - scale
	groups := slices.Concat([]int{whole % 9}, slices.Repeat([]int{9}, whole/9+scale/9), []int{scale % 9})
	digits := ""
	for _, n := range groups {
		if size := min((n+1)/2, 4); size > 0 {
			digits += fmt.Sprintf("%0*d", n, protocol.BFixedLengthInt(data[:size]))
			data = data[size:]
		}
	}

	dst = append(dst, cmp.Or(strings.TrimLeft(digits[:whole], "0"), "0")...)
	if scale > 0 {
		dst = append(append(dst, '.'), digits[whole:]...)
	}
	return dst
}
