package postgres

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// The log has values as text. They are converted to the cells that a query for the same field returns,
// so that one decoder serves both, and a value is the same whichever way it was read.

// convertFunc appends to dst the cell for a value's text. A nil convertFunc means that the text is
// the cell already.
type convertFunc = changerows.ConvertFunc

// converter returns the conversion from the log's text to the form in which a query returns the
// field, or nil if none is needed. moneyScale is the number of decimal places of the server's
// currency.
func converter(f sqldb.Field, moneyScale int) convertFunc {
	switch w := f.Own.(wire); {
	case w.array && w.cast != "": // an array that is cast to text[]
		return arrayConverter(w.oid, castToText[w.oid])
	case w.array:
		return arrayConverter(w.oid, toBinary[w.oid])
	case w.cast != "": // money that is cast to numeric
		return func(dst, text []byte) ([]byte, error) { return appendAmount(dst, text, moneyScale), nil }
	case w.format == binaryFormat:
		return toBinary[w.oid]
	}
	return nil
}

// toBinary has the conversions from text to the binary format, by type OID. It omits the types
// whose two formats are the same, such as text and json.
var toBinary = map[uint32]convertFunc{
	pgtype.BoolOID: func(dst, text []byte) ([]byte, error) {
		return append(dst, byte(bytes.Count(text, []byte("t")))), nil // "t" is 1, and "f" is 0
	},
	pgtype.ByteaOID: appendBytea,
	pgtype.Int2OID:  integer(2),
	pgtype.Int4OID:  integer(4),
	pgtype.OIDOID:   integer(4),
	pgtype.Int8OID:  integer(8),
	pgtype.Float4OID: func(dst, text []byte) ([]byte, error) {
		f, err := strconv.ParseFloat(string(text), 32)
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(f))), err
	},
	pgtype.Float8OID: func(dst, text []byte) ([]byte, error) {
		f, err := strconv.ParseFloat(string(text), 64)
		if math.IsNaN(f) {
			return binary.BigEndian.AppendUint64(dst, 0x7ff8<<48), nil // Go's NaN has other bits
		}
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(f)), err
	},
	pgtype.NumericOID:     appendNumeric,
	pgtype.DateOID:        appendDate,
	pgtype.TimestampOID:   timestamp(columnar.ParseTimestamp),
	pgtype.TimestamptzOID: timestamp(columnar.ParseTimestampTZ),
	pgtype.TimeOID: func(dst, text []byte) ([]byte, error) {
		if bytes.HasPrefix(text, []byte("24")) { // PostgreSQL allows 24:00:00
			return binary.BigEndian.AppendUint64(dst, microsPerDay), nil
		}
		micros, err := columnar.ParseTime(text)
		return binary.BigEndian.AppendUint64(dst, uint64(micros)), err
	},
	pgtype.UUIDOID: func(dst, text []byte) ([]byte, error) {
		id, err := columnar.ParseUUID(text)
		dst = binary.BigEndian.AppendUint64(dst, uint64(id.Hi))
		return binary.BigEndian.AppendUint64(dst, id.Lo), err
	},
	// A jsonb value is the version byte 1, followed by its text.
	pgtype.JSONBOID: func(dst, text []byte) ([]byte, error) { return append(append(dst, 1), text...), nil },
}

// castToText has the conversions for the types whose cast to text differs from their text in the
// log. The cast writes "true" instead of "t", and always gives an address its prefix length.
var castToText = map[uint32]convertFunc{
	pgtype.BoolOID: func(dst, text []byte) ([]byte, error) { return strconv.AppendBool(dst, text[0] == 't'), nil },
	pgtype.InetOID: func(dst, text []byte) ([]byte, error) {
		dst = append(dst, text...)
		switch {
		case bytes.ContainsRune(text, '/'):
			return dst, nil
		case bytes.ContainsRune(text, ':'):
			return append(dst, "/128"...), nil
		}
		return append(dst, "/32"...), nil
	},
}

// integer returns the conversion to a big-endian integer of size bytes.
func integer(size int) convertFunc {
	return func(dst, text []byte) ([]byte, error) {
		n, err := columnar.ParseInt64(text)

		// Shift the value into the first size bytes of a 64-bit word, and cut off the rest.
		return binary.BigEndian.AppendUint64(dst, uint64(n)<<(64-8*size))[:len(dst)+size], err
	}
}

// appendBytea appends the bytes of a bytea value. Its text is normally in the hex format, such as
// \x00ff, but the URL can ask for the escape format.
func appendBytea(dst, text []byte) ([]byte, error) {
	if digits, ok := bytes.CutPrefix(text, []byte(`\x`)); ok {
		return hex.AppendDecode(dst, digits)
	}

	// In the escape format, a backslash is followed by another backslash or by three octal digits.
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] != '\\':
			dst = append(dst, text[i])
		case text[i+1] == '\\':
			dst = append(dst, '\\')
			i++
		default:
			dst = append(dst, (text[i+1]&3)<<6|(text[i+2]&7)<<3|text[i+3]&7)
			i += 3
		}
	}
	return dst, nil
}

// appendAmount appends the text of a money value, in any locale, as a plain number with scale
// decimal places. For example, ($1,234.50) becomes -1234.50.
func appendAmount(dst, text []byte, scale int) []byte {
	if bytes.ContainsAny(text, "-(") {
		dst = append(dst, '-')
	}

	digits := slices.DeleteFunc(slices.Clone(text), func(c byte) bool { return c < '0' || c > '9' })
	point := len(digits) - scale
	dst = append(dst, digits[:point]...)
	if scale > 0 {
		dst = append(dst, '.')
		dst = append(dst, digits[point:]...)
	}
	return dst
}

// appendNumeric appends a number in the binary format of numeric: a header of four 16-bit words
// (the digit count, the weight of the first digit, the sign and the display scale), and the digits
// in base 10000, without leading or trailing zero digits. See also numeric.go.
func appendNumeric(dst, text []byte) ([]byte, error) {
	const notANumber = 0xC000
	var sign uint16
	if text[0] == '-' {
		sign, text = negative, text[1:]
	}
	if text[0] > '9' { // a letter, as in NaN
		return binary.BigEndian.AppendUint64(dst, notANumber<<16), nil
	}

	whole, fraction, _ := bytes.Cut(text, []byte("."))
	weight := (len(whole)+3)/4 - 1
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0) // room for the header
	end := len(dst)                           // the end of the last digit that is not zero

	// Read the decimal digits in groups of four, aligned at the point. at and i count through whole
	// and then fraction, and places outside both are zeros.
	for at := len(whole) - 4*(weight+1); at < len(whole)+len(fraction); at += 4 {
		var digit uint16
		for i := at; i < at+4; i++ {
			digit *= 10
			if i >= 0 && i < len(whole) {
				digit += uint16(whole[i] - '0')
			} else if i >= len(whole) && i-len(whole) < len(fraction) {
				digit += uint16(fraction[i-len(whole)] - '0')
			}
		}

		isLeadingZero := digit == 0 && end == start+8
		if isLeadingZero {
			weight--
			continue
		}
		dst = binary.BigEndian.AppendUint16(dst, digit)
		if digit != 0 {
			end = len(dst)
		}
	}

	count := (end - start - 8) / 2
	if count == 0 {
		weight = 0
	}
	binary.BigEndian.PutUint64(dst[start:], uint64(count)<<48|uint64(uint16(weight))<<32|uint64(sign)<<16|uint64(len(fraction)))
	return dst[:end], nil
}

// appendDate appends a date as a 32-bit number of days since 2000. The largest and smallest numbers
// stand for the infinities.
func appendDate(dst, text []byte) ([]byte, error) {
	if days, err := columnar.ParseDate(text); err == nil {
		return binary.BigEndian.AppendUint32(dst, uint32(days-epochDays)), nil
	}

	seconds, _, infinite, err := parseAnyTime(text)
	days := seconds / 86400
	switch infinite {
	case 1:
		days = math.MaxInt32
	case -1:
		days = math.MinInt32
	}
	return binary.BigEndian.AppendUint32(dst, uint32(days)), err
}

// timestamp returns the conversion to a 64-bit number of microseconds since 2000. parse reads the
// usual values, as microseconds since 1970, and parseAnyTime reads the rest.
func timestamp(parse func([]byte) (int64, error)) convertFunc {
	return func(dst, text []byte) ([]byte, error) {
		if micros, err := parse(text); err == nil {
			return binary.BigEndian.AppendUint64(dst, uint64(micros-epochMicros)), nil
		}

		seconds, micros, infinite, err := parseAnyTime(text)
		micros += seconds * 1e6
		switch infinite {
		case 1:
			micros = math.MaxInt64
		case -1:
			micros = math.MinInt64
		}
		return binary.BigEndian.AppendUint64(dst, uint64(micros)), err
	}
}

// anyTime matches a date or timestamp in the ISO style, such as 0044-03-15 12:00:00.5+00:53:28 BC.
var anyTime = regexp.MustCompile(`^(\d+)-(\d+)-(\d+)(?: (\d+):(\d+):(\d+)(?:\.(\d+))?(?:([+-])(\d+)(?::(\d+))?(?::(\d+))?)?)?( BC)?$`)

// parseAnyTime parses the dates and timestamps that are infinite, are outside the usual years, or
// have seconds in their offset. It returns the seconds since 2000 and the microseconds within the
// second. infinite is 1 for infinity, -1 for -infinity, and otherwise 0.
func parseAnyTime(text []byte) (seconds, micros int64, infinite int, _ error) {
	switch string(text) {
	case "infinity":
		return 0, 0, 1, nil
	case "-infinity":
		return 0, 0, -1, nil
	}

	// These are the indexes of anyTime's groups.
	const (
		year = iota + 1
		month
		day
		hour
		minute
		second
		fraction
		offsetSign
		offsetHours
		offsetMinutes
		offsetSeconds
		era
	)
	m := anyTime.FindStringSubmatch(string(text))
	if m == nil {
		return 0, 0, 0, strconv.ErrSyntax
	}

	// Pad the fraction to microseconds, and convert the groups to numbers.
	m[fraction] = (m[fraction] + "000000")[:6]
	n := make([]int, len(m))
	for i, field := range m {
		n[i], _ = strconv.Atoi(field) // an absent group is 0
	}

	offset := n[offsetHours]*3600 + n[offsetMinutes]*60 + n[offsetSeconds]
	if m[offsetSign] == "-" {
		offset = -offset
	}
	if m[era] != "" {
		n[year] = 1 - n[year] // 1 BC is Go's year 0
	}

	t := time.Date(n[year], time.Month(n[month]), n[day], n[hour], n[minute], n[second]-offset, 0, time.UTC)
	return t.Unix() - epochDays*86400, int64(n[fraction]), 0, nil
}

// arrayConverter returns the conversion from the text of an array, such as {1,NULL,"a b"}, to the
// binary format that decodeArray reads. oid is the type of the elements, and element converts each
// of them.
//
// decodeArray rejects an array with several dimensions, or with a first index other than 1, by its
// header. The rest of such an array need not be accurate.
func arrayConverter(oid uint32, element convertFunc) convertFunc {
	delimiters := ",}"
	if oid == pgtype.BoxOID {
		delimiters = ";}"
	}

	return func(dst, text []byte) (_ []byte, err error) {
		// Each leading brace is a dimension. Bounds, as in [0:1]={7,8}, are written only if the
		// first index is not 1.
		bounds, text, _ := bytes.Cut(text, []byte("{"))
		dimensions := uint32(1 + len(text) - len(bytes.TrimLeft(text, "{")))
		lowerBound := uint32(1)
		if len(text) <= 1 { // the empty array
			dimensions = 0
		} else if len(bounds) > 0 {
			lowerBound = 0
		}

		// The header has the dimensions, flags, element type, length and lower bound. The length is
		// filled in at the end.
		for _, word := range [...]uint32{dimensions, 0, oid, 0, lowerBound} {
			dst = binary.BigEndian.AppendUint32(dst, word)
		}
		countAt := len(dst) - 8
		var count uint32

		var unquoted []byte
		for ; dimensions == 1 && len(text) > 0 && err == nil; count++ {
			end := bytes.IndexAny(text, delimiters)
			value := text[:end]
			isQuoted := text[0] == '"'
			if isQuoted {
				unquoted = unquoted[:0]
				for end = 1; text[end] != '"'; end++ {
					if text[end] == '\\' {
						end++
					}
					unquoted = append(unquoted, text[end])
				}
				value = unquoted
				end++
			}

			if !isQuoted && string(value) == "NULL" {
				dst = sqldb.AppendCell(dst, nil)
			} else {
				dst, err = changerows.AppendConverted(dst, value, element)
			}
			text = text[end+1:]
		}

		if err == nil {
			binary.BigEndian.PutUint32(dst[countAt:], count)
		}
		return dst, err
	}
}
