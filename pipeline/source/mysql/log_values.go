package mysql

import (
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// Values from the log are converted to the text that a query returns, so that one decoder serves both.

// formatFunc appends the text of a non-NULL value, which has the Go type that the go-mysql library
// uses for its column.
type formatFunc func(dst []byte, value any) ([]byte, error)

// formatOf returns the format of column i of a table map event. The event decides how the value is
// stored. The declared SQL type tells only what the event omits, such as whether 16 bytes are a
// UUID. The formats expect rows that are decoded after requestRaw.
func formatOf(e *replication.TableMapEvent, i int, declared string, toUTF8 textFunc) formatFunc {
	kind := e.ColumnType[i]
	meta := int(e.ColumnMeta[i]) // a length or a precision, depending on the type

	switch {
	case e.IsEnumColumn(i):
		return enumFormat(e.EnumStrValueMap()[i], toUTF8)
	case e.IsSetColumn(i):
		return setFormat(e.SetStrValueMap()[i], toUTF8)
	case kind == protocol.MYSQL_TYPE_JSON:
		return func(dst []byte, value any) ([]byte, error) { return appendJSON(dst, value.([]byte)) }
	case kind == protocol.MYSQL_TYPE_BIT:
		return unsignedFormat(64)
	case integerBits[kind] > 0 && e.UnsignedMap()[i]:
		return unsignedFormat(integerBits[kind])
	case kind == protocol.MYSQL_TYPE_DATETIME2:
		return datetimeFormat(meta)
	case kind == protocol.MYSQL_TYPE_TIME2 && meta > 0:
		return timeFormat(meta)
	case kind == protocol.MYSQL_TYPE_NEWDECIMAL && strings.HasSuffix(declared, "zerofill"):
		precision, scale := meta>>8, meta&0xff
		return zeroFilled(precision + min(scale, 1)) // a fraction adds the decimal point
	case kind == protocol.MYSQL_TYPE_STRING && !strings.HasPrefix(declared, "char"):
		return fixedFormat(meta&0xff, declared)
	case e.IsCharacterColumn(i):
		return func(dst []byte, value any) ([]byte, error) {
			if text, ok := value.(string); ok {
				return toUTF8(dst, text)
			}
			return toUTF8(dst, string(value.([]byte)))
		}
	}
	return appendPlain
}

// requestRaw changes a table map so that the library returns JSON as bytes, DATETIME as bits and all
// integers as signed, and leaves the rest to the formats. The library's JSON text differs from the
// server's, it formats a DATETIME slowly, and it would look up the signs anew for every row.
func requestRaw(e *replication.TableMapEvent) {
	e.SignednessBitmap = nil
	for i, kind := range e.ColumnType {
		switch kind {
		case protocol.MYSQL_TYPE_JSON:
			e.ColumnType[i] = protocol.MYSQL_TYPE_BLOB
		case protocol.MYSQL_TYPE_DATETIME2:
			size := 5 + (e.ColumnMeta[i]+1)/2 // in bytes; see datetimeFormat
			e.ColumnType[i], e.ColumnMeta[i] = protocol.MYSQL_TYPE_BIT, size<<8
		}
	}
}

// appendPlain is the format of the values that need no special treatment.
func appendPlain(dst []byte, value any) ([]byte, error) {
	if v := reflect.ValueOf(value); v.CanInt() {
		return strconv.AppendInt(dst, v.Int(), 10), nil
	}
	return dbconn.AppendValue(dst, value), nil
}

var integerBits = map[byte]int{protocol.MYSQL_TYPE_TINY: 8, protocol.MYSQL_TYPE_SHORT: 16, protocol.MYSQL_TYPE_INT24: 24,
	protocol.MYSQL_TYPE_LONG: 32, protocol.MYSQL_TYPE_LONGLONG: 64}

// unsignedFormat returns the format of an unsigned integer of some bits, which the library has read
// as signed.
func unsignedFormat(bits int) formatFunc {
	return func(dst []byte, value any) ([]byte, error) {
		return strconv.AppendUint(dst, uint64(reflect.ValueOf(value).Int())&(1<<bits-1), 10), nil
	}
}

// enumFormat returns the format of an ENUM, which is logged as the number of its label, from 1.
func enumFormat(labels []string, toUTF8 textFunc) formatFunc {
	return func(dst []byte, value any) ([]byte, error) {
		if n := int(value.(int64)); 0 < n && n <= len(labels) {
			return toUTF8(dst, labels[n-1])
		}
		return dst, nil // a lenient sql_mode stores the empty string for an invalid value
	}
}

// setFormat returns the format of a SET, which is logged as one bit for each label.
func setFormat(labels []string, toUTF8 textFunc) formatFunc {
	return func(dst []byte, value any) (_ []byte, err error) {
		start := len(dst)
		for i, label := range labels {
			if value.(int64)>>i&1 == 0 {
				continue
			}
			if len(dst) > start {
				dst = append(dst, ',')
			}
			if dst, err = toUTF8(dst, label); err != nil {
				return nil, err
			}
		}
		return dst, nil
	}
}

// datetimeFormat returns the format of a DATETIME with some fractional digits. The value has a sign
// bit, 39 bits of fields and a byte for every two digits of the fraction.
func datetimeFormat(digits int) formatFunc {
	fractionBytes := (digits + 1) / 2
	return func(dst []byte, value any) ([]byte, error) {
		v := value.(int64)
		dst = appendDatetime(dst, v>>(8*fractionBytes)&(1<<39-1))
		if digits == 0 {
			return dst, nil
		}

		fraction := v & (1<<(8*fractionBytes) - 1)
		dst = appendDigits(append(dst, '.'), fraction, 2*fractionBytes)
		return dst[:len(dst)-digits%2], nil // an odd number of digits is stored with one more
	}
}

// appendDatetime appends the bit fields of a DATETIME as YYYY-MM-DD hh:mm:ss.
func appendDatetime(dst []byte, fields int64) []byte {
	yearMonth := fields >> 22 // year*13 + month
	day := fields >> 17 & 31
	hour := fields >> 12 & 31
	minute := fields >> 6 & 63
	second := fields & 63

	const separators = "-- ::"
	dst = appendDigits(dst, yearMonth/13, 4)
	for i, n := range [...]int64{yearMonth % 13, day, hour, minute, second} {
		dst = appendDigits(append(dst, separators[i]), n, 2)
	}
	return dst
}

// appendDigits appends n with leading zeros, in a width of at most six digits.
func appendDigits(dst []byte, n int64, width int) []byte {
	dst = append(dst, "000000"[:width]...)
	for i := range width {
		dst[len(dst)-1-i] += byte(n % 10)
		n /= 10
	}
	return dst
}

// timeFormat returns the format of a TIME with some fractional digits. It adds a fraction of zero,
// which the library omits.
func timeFormat(digits int) formatFunc {
	return func(dst []byte, value any) ([]byte, error) {
		text := value.(string)
		if !strings.Contains(text, ".") {
			text += "." + strings.Repeat("0", digits)
		}
		return append(dst, text...), nil
	}
}

// zeroFilled returns the format of a DECIMAL with ZEROFILL, which pads its text to a width with
// leading zeros.
func zeroFilled(width int) formatFunc {
	return func(dst []byte, value any) ([]byte, error) { return fmt.Appendf(dst, "%0*s", width, value), nil }
}

// fixedFormat returns the format of BINARY and of the types that MariaDB stores like it: UUID, INET4
// and INET6. It restores the trailing zero bytes, which the log omits.
func fixedFormat(length int, declared string) formatFunc {
	return func(dst []byte, value any) ([]byte, error) {
		b := make([]byte, length)
		copy(b, value.(string))

		address, isAddress := netip.AddrFromSlice(b)
		switch {
		case declared == "uuid" && length == 16:
			return fmt.Appendf(dst, "%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]), nil
		case strings.HasPrefix(declared, "inet") && isAddress:
			return appendAddress(dst, address), nil
		}
		return append(dst, b...), nil
	}
}

// loneZero matches a group of an IPv6 address that is zero.
var loneZero = regexp.MustCompile(`(^|:)0(:|$)`)

// appendAddress appends an IP address as MariaDB prints it. MariaDB shortens more than RFC 5952
// allows: even a single zero group becomes "::".
func appendAddress(dst []byte, address netip.Addr) []byte {
	b, text := address.As16(), address.String()
	embedsIPv4 := [12]byte(b[:12]) == [12]byte{} && b[12]|b[13] != 0
	if embedsIPv4 {
		text = "::" + netip.AddrFrom4([4]byte(b[12:])).String()
	} else if at := loneZero.FindStringIndex(text); at != nil && !strings.Contains(text, "::") {
		text = text[:at[0]] + "::" + text[at[1]:]
	}
	return append(dst, text...)
}
