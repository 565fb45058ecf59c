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

type convertFunc = changerows.ConvertFunc

func converter(f sqldb.Field, moneyScale int) convertFunc {
	switch w := f.Own.(wire); {
	case w.array && w.cast != "":
		return arrayConverter(w.oid, castToText[w.oid])
	case w.array:
		return arrayConverter(w.oid, toBinary[w.oid])
	case w.cast != "":
		return func(dst, text []byte) ([]byte, error) { return appendAmount(dst, text, moneyScale), nil }
	case w.format == binaryFormat:
		return toBinary[w.oid]
	}
	return nil
}

var toBinary = map[uint32]convertFunc{
	pgtype.BoolOID: func(dst, text []byte) ([]byte, error) {
		return append(dst, byte(bytes.Count(text, []byte("t")))), nil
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
		if bytes.HasPrefix(text, []byte("24")) {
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
	pgtype.JSONBOID: func(dst, text []byte) ([]byte, error) { return append(append(dst, 1), text...), nil },
}

// castToText has the types whose cast to text differs from their output.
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

func integer(size int) convertFunc {
	return func(dst, text []byte) ([]byte, error) {
		n, err := columnar.ParseInt64(text)
		return binary.BigEndian.AppendUint64(dst, uint64(n)<<(64-8*size))[:len(dst)+size], err
	}
}

// appendBytea also reads the escape format, which the URL can ask for.
func appendBytea(dst, text []byte) ([]byte, error) {
	if digits, ok := bytes.CutPrefix(text, []byte(`\x`)); ok {
		return hex.AppendDecode(dst, digits)
	}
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

// appendAmount appends money, in any locale, as a number.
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

// appendNumeric writes the format that numeric.go describes, without leading or trailing zero digits.
func appendNumeric(dst, text []byte) ([]byte, error) {
	const notANumber = 0xC000
	var sign uint16
	if text[0] == '-' {
		sign, text = negative, text[1:]
	}
	if text[0] > '9' {
		return binary.BigEndian.AppendUint64(dst, notANumber<<16), nil
	}
	whole, fraction, _ := bytes.Cut(text, []byte("."))
	weight := (len(whole)+3)/4 - 1
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0)
	end := len(dst)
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

var anyTime = regexp.MustCompile(`^(\d+)-(\d+)-(\d+)(?: (\d+):(\d+):(\d+)(?:\.(\d+))?(?:([+-])(\d+)(?::(\d+))?(?::(\d+))?)?)?( BC)?$`)

// parseAnyTime reads the dates and timestamps that are outside the usual years, or have seconds in their
// offset. It counts from 2000. infinite is the sign of an infinity, or 0.
func parseAnyTime(text []byte) (seconds, micros int64, infinite int, _ error) {
	switch string(text) {
	case "infinity":
		return 0, 0, 1, nil
	case "-infinity":
		return 0, 0, -1, nil
	}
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
	m[fraction] = (m[fraction] + "000000")[:6]
	n := make([]int, len(m))
	for i, field := range m {
		n[i], _ = strconv.Atoi(field) // an absent one is 0
	}
	offset := n[offsetHours]*3600 + n[offsetMinutes]*60 + n[offsetSeconds]
	if m[offsetSign] == "-" {
		offset = -offset
	}
	if m[era] != "" {
		n[year] = 1 - n[year]
	}
	t := time.Date(n[year], time.Month(n[month]), n[day], n[hour], n[minute], n[second]-offset, 0, time.UTC)
	return t.Unix() - epochDays*86400, int64(n[fraction]), 0, nil
}

// arrayConverter writes the format of decodeArray. For an array that it refuses, the header is enough.
func arrayConverter(oid uint32, element convertFunc) convertFunc {
	delimiters := ",}"
	if oid == pgtype.BoxOID {
		delimiters = ";}"
	}
	return func(dst, text []byte) (_ []byte, err error) {
		bounds, text, _ := bytes.Cut(text, []byte("{"))
		dimensions := uint32(1 + len(text) - len(bytes.TrimLeft(text, "{")))
		lowerBound := uint32(1)
		if len(text) <= 1 {
			dimensions = 0
		} else if len(bounds) > 0 {
			lowerBound = 0
		}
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
