package cassandra

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	gocql "github.com/apache/cassandra-gocql-driver/v2"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var (
	errNotNumber  = errors.New("is not a number")
	errNotInteger = errors.New("is not an integer")
)

// encoder converts text to the value encodings of the CQL native protocol, version 4. The driver
// would do that only after the commit decision, and would round some values silently.
type encoder struct {
	truncate bool          // timestamps to milliseconds
	from     columnar.Kind // of the source value, if it must not be rounded to a float
}

func (e encoder) field(c *column, notEmpty, keepScale bool) upsert.Field {
	// As partition keys, 1.5 and 1.50 differ, and the scale of a typed value may change with its type.
	normalize := c.inKey() && c.info.Type() == gocql.TypeDecimal && !(keepScale && c.inPartitionKey())
	return upsert.Field{Name: c.name, Encode: func(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) (_ []byte, err error) {
		start, e := len(dst), encoder{e.truncate, cmp.Or(e.from, exactKind(cursor.Type()))}
		switch from := cursor.Type().Kind; {
		case from.Nested():
			dst, err = (&jsontext.Encoder{NonFinite: format.NonFiniteString}).Append(dst, b, cursor)
		case from == columnar.Float32 && c.info.Type() == gocql.TypeDouble:
			i, _ := cursor.Next()
			dst = columnar.AppendFloat64(dst, float64(cursor.Vector().F32[i]))
		default:
			dst, err = upsert.AppendText(dst, b, cursor)
		}
		if err != nil {
			return nil, err
		}
		both, err := e.append(dst, c.info, dst[start:])
		if err != nil {
			return nil, upsert.BadValue(dst[start:], "does not fit the type %s: it %v", c.declared, err)
		}
		value := both[len(dst):]
		if notEmpty && len(value) == 0 {
			return nil, errors.New("is empty, which a partition key cannot be")
		}
		if normalize {
			value = normalizeDecimal(value)
		}
		return append(both[:start], value...), nil
	}}
}

func (e encoder) append(dst []byte, t gocql.TypeInfo, text []byte) ([]byte, error) {
	switch kind := t.Type(); kind {
	case gocql.TypeAscii, gocql.TypeText, gocql.TypeVarchar:
		if !utf8.Valid(text) || kind == gocql.TypeAscii && utf8.RuneCount(text) < len(text) {
			return nil, errors.New("has bytes outside the character set")
		}
		return append(dst, text...), nil
	case gocql.TypeBlob:
		return append(dst, text...), nil
	case gocql.TypeBoolean:
		if v, err := columnar.ParseBool(text); !v {
			return append(dst, 0), err
		}
		return append(dst, 1), nil
	case gocql.TypeTinyInt:
		return appendInteger(dst, text, 8)
	case gocql.TypeSmallInt:
		return appendInteger(dst, text, 16)
	case gocql.TypeInt:
		return appendInteger(dst, text, 32)
	case gocql.TypeBigInt:
		return appendInteger(dst, text, 64)
	case gocql.TypeVarint:
		v, err := parseWhole(text)
		return appendVarint(dst, v), err
	case gocql.TypeDecimal:
		v, scale, err := parseDecimal(text)
		return appendVarint(appendInt32(dst, scale), v), err
	case gocql.TypeFloat:
		v, err := columnar.ParseFloat32(text)
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(v)), cmp.Or(err, e.checkFloat(text, 32))
	case gocql.TypeDouble:
		v, err := columnar.ParseFloat64(text)
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(v)), cmp.Or(err, e.checkFloat(text, 64))
	case gocql.TypeDate:
		days, err := columnar.ParseDate(text)
		return binary.BigEndian.AppendUint32(dst, uint32(days)+1<<31), err
	case gocql.TypeTime:
		nanos, err := columnar.ParseNanos(text, columnar.TimeNS)
		return binary.BigEndian.AppendUint64(dst, uint64(nanos)), err
	case gocql.TypeTimestamp:
		millis, err := e.parseTimestamp(text)
		return binary.BigEndian.AppendUint64(dst, uint64(millis)), err
	case gocql.TypeUUID, gocql.TypeTimeUUID:
		v, err := columnar.ParseUUID(text)
		id := v.BigEndian()
		if err == nil && kind == gocql.TypeTimeUUID && id[6]>>4 != 1 {
			err = errors.New("is not a version 1 UUID")
		}
		return append(dst, id[:]...), err
	case gocql.TypeInet:
		address, err := netip.ParseAddr(string(text))
		if err != nil || address.Zone() != "" {
			return nil, errors.New("is not an IP address")
		}
		return append(dst, address.Unmap().AsSlice()...), nil
	}
	return e.appendNested(dst, t, text)
}

// exactKind returns the kind of a scalar, or of a list's integers. Lists of fractions are usually
// embeddings, which are meant to be narrowed.
func exactKind(t columnar.Type) columnar.Kind {
	if !t.Kind.Nested() {
		return t.Kind
	}
	for t.Kind == columnar.List {
		t = t.Fields[0].Type
	}
	if slices.Contains([]columnar.Kind{columnar.Int32, columnar.Int64, columnar.Uint32, columnar.Uint64}, t.Kind) {
		return t.Kind
	}
	return 0
}

func (e encoder) checkFloat(text []byte, bits int) error {
	if e.from != 0 && !upsert.FitsFloat(text, bits, e.from) {
		return errors.New("would be rounded")
	}
	return nil
}

func appendInt32(dst []byte, v int) []byte { return binary.BigEndian.AppendUint32(dst, uint32(v)) }

func appendInteger(dst, text []byte, bits int) ([]byte, error) {
	v, err := columnar.ParseInt64(text)
	fits := true
	if err != nil { // such as 3.0
		whole, err := parseWhole(text)
		if err != nil {
			return nil, err
		}
		v, fits = whole.Int64(), whole.IsInt64()
	}
	if !fits || v>>(bits-1) != v>>63 {
		return nil, errors.New("is out of range")
	}
	return binary.BigEndian.AppendUint64(dst, uint64(v)<<(64-bits))[:len(dst)+bits/8], nil
}

// parseDecimal returns a value that is not nil even with an error.
func parseDecimal(text []byte) (unscaled *big.Int, scale int, err error) {
	mantissa, exponent, scientific := strings.Cut(strings.ToLower(string(text)), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	var shift int64
	if scientific {
		shift, err = strconv.ParseInt(exponent, 10, 16)
	}
	unscaled, ok := new(big.Int).SetString(whole+fraction, 10)
	if err != nil || !ok || strings.ContainsAny(fraction, "+-") {
		return new(big.Int), 0, errNotNumber
	}
	return unscaled, len(fraction) - int(shift), nil
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// minimalScale returns the same number with the smallest scale that is not negative.
func minimalScale(v *big.Int, scale int) (*big.Int, int) {
	if scale < 0 || v.Sign() == 0 {
		return v.Mul(v, powerOfTen(-scale)), 0
	}
	digits := v.String()
	zeros := min(scale, len(digits)-len(strings.TrimRight(digits, "0")))
	return v.Quo(v, powerOfTen(zeros)), scale - zeros
}

func parseWhole(text []byte) (*big.Int, error) {
	v, scale, err := parseDecimal(text)
	if v, scale = minimalScale(v, scale); err != nil || scale > 0 {
		return v, errNotInteger
	}
	return v, nil
}

func normalizeDecimal(value []byte) []byte {
	if len(value) < 4 || signed(value[:4]).Int64() < math.MinInt16 { // not written by parseDecimal
		return value
	}
	v, scale := minimalScale(signed(value[4:]), int(signed(value[:4]).Int64()))
	return appendVarint(appendInt32(nil, scale), v)
}

// appendVarint appends the shortest big-endian two's complement.
func appendVarint(dst []byte, v *big.Int) []byte {
	var flip byte
	if v.Sign() < 0 {
		v, flip = new(big.Int).Not(v), 0xff
	}
	for _, b := range v.FillBytes(make([]byte, v.BitLen()/8+1)) {
		dst = append(dst, b^flip)
	}
	return dst
}

// signed decodes a big-endian two's complement of any length.
func signed(value []byte) *big.Int {
	v := new(big.Int).SetBytes(value)
	if len(value) > 0 && value[0] >= 0x80 {
		v.Sub(v, new(big.Int).Lsh(big.NewInt(1), uint(8*len(value))))
	}
	return v
}

// parseTimestamp returns Unix milliseconds. A value without an offset is in UTC.
func (e encoder) parseTimestamp(text []byte) (int64, error) {
	const date = len("2006-01-02")
	if len(text) <= date {
		days, err := columnar.ParseDate(text)
		return int64(days) * 86_400_000, err
	}
	if _, fraction, ok := bytes.Cut(text, []byte(".")); ok {
		zone := bytes.TrimLeft(fraction, "0123456789")
		if digits := fraction[:len(fraction)-len(zone)]; len(digits) > 3 {
			if !e.truncate && len(bytes.TrimRight(digits, "0")) > 3 {
				return 0, advice.Errorf("is finer than a millisecond; %s", advice.SetOption(backendName, "truncate_timestamps", "true"))
			}
			text = append(bytes.Clone(text[:len(text)-len(fraction)+3]), zone...)
		}
	}
	parse := columnar.ParseTimestamp
	if bytes.LastIndexAny(text, "Zz+-") >= date {
		parse = columnar.ParseTimestampTZ
	}
	micros, err := parse(text)
	return micros / 1000, err
}
