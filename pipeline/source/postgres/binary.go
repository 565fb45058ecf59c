package postgres

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// This file decodes PostgreSQL's binary format, which the types' send functions define (date_send
// and so on). Each decoder is a sqldb.DecodeFunc: it appends the value of one non-NULL cell to a
// column vector, or returns a BadValue and leaves the vector unchanged.

// PostgreSQL counts days and microseconds from 2000-01-01, and package columnar from 1970-01-01.
// epochDays and epochMicros are the difference.
const (
	microsPerDay = 86_400_000_000
	epochDays    = 10957
	epochMicros  = epochDays * microsPerDay
)

// valid marks the value that was just appended to v as not NULL. It always returns nil, so that a
// decoder can end with "return valid(v)".
func valid(v *columnar.Vector) *sqldb.BadValue {
	v.Valid = append(v.Valid, 1)
	return nil
}

func decodeBool(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.Bool = append(v.Bool, cell[0] != 0)
	return valid(v)
}

func decodeInt16(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.I32 = append(v.I32, int32(int16(binary.BigEndian.Uint16(cell))))
	return valid(v)
}

func decodeInt32(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.I32 = append(v.I32, int32(binary.BigEndian.Uint32(cell)))
	return valid(v)
}

func decodeInt64(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.I64 = append(v.I64, int64(binary.BigEndian.Uint64(cell)))
	return valid(v)
}

func decodeFloat32(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.F32 = append(v.F32, math.Float32frombits(binary.BigEndian.Uint32(cell)))
	return valid(v)
}

func decodeFloat64(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.F64 = append(v.F64, math.Float64frombits(binary.BigEndian.Uint64(cell)))
	return valid(v)
}

func decodeUUID(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.I128 = append(v.I128, columnar.Int128OfBytes([16]byte(cell)))
	return valid(v)
}

// decodeDate decodes a number of days since 2000. It rejects dates outside the years 1 to 9999.
func decodeDate(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	days := int64(int32(binary.BigEndian.Uint32(cell)))
	if days < columnar.MinDate-epochDays || days > columnar.MaxDate-epochDays {
		return outOfRange(days, math.MaxInt32, time.Unix((days+epochDays)*86400, 0), "")
	}

	v.I32 = append(v.I32, int32(days+epochDays))
	return valid(v)
}

func decodeTimestamp(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	return decodeMicros(v, cell, " 15:04:05.999999")
}

func decodeTimestampTZ(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	return decodeMicros(v, cell, " 15:04:05.999999-07")
}

// decodeMicros decodes a timestamp, which is a number of microseconds since 2000. clock is the time
// layout with which a value outside the years 1 to 9999 is reported.
func decodeMicros(v *columnar.Vector, cell []byte, clock string) *sqldb.BadValue {
	micros := int64(binary.BigEndian.Uint64(cell))
	if micros < columnar.MinTimestamp-epochMicros || micros > columnar.MaxTimestamp-epochMicros {
		return outOfRange(micros, math.MaxInt64, time.UnixMicro(micros).Add(epochMicros*time.Microsecond), clock)
	}

	v.I64 = append(v.I64, micros+epochMicros)
	return valid(v)
}

// decodeTime decodes a number of microseconds since midnight. PostgreSQL allows 24:00:00, which a
// time column cannot hold.
func decodeTime(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	micros := int64(binary.BigEndian.Uint64(cell))
	if micros >= microsPerDay {
		return sqldb.Unfit("24:00:00", "is not a time of day")
	}

	v.I64 = append(v.I64, micros)
	return valid(v)
}

// outOfRange reports a date or timestamp outside the years 1 to 9999, written as the server would
// write it. n is the stored number and t the time that it stands for. infinity is the largest
// number of the type, and clock is the layout of the time of day, or "" for a date.
func outOfRange(n, infinity int64, t time.Time, clock string) *sqldb.BadValue {
	year, rest := t.UTC().Year(), t.UTC().Format("-01-02"+clock)
	if year < 1 { // Go's year 0 is 1 BC
		year, rest = 1-year, rest+" BC"
	}

	text := fmt.Sprintf("%04d%s", year, rest)
	switch n {
	case infinity:
		text = "infinity"
	case -infinity - 1:
		text = "-infinity"
	}

	return sqldb.Unfit(text, "is outside the years 1 to 9999")
}

// decodeJSONB decodes a jsonb value, which is a version byte followed by JSON text.
func decodeJSONB(v *columnar.Vector, cell []byte, at uint32) *sqldb.BadValue {
	return sqldb.DecodeBytes(v, cell[1:], at+1)
}

// decodeArray returns a decoder that turns an array into a list. It rejects arrays that have
// several dimensions, or whose first index is not 1.
//
// An array starts with 32-bit words: the number of dimensions, flags, the element type, and each
// dimension's length and lower bound. With one dimension, the length is thus at byte 12 and the
// lower bound at byte 16. The elements follow as cells from byte 20.
func decodeArray(element sqldb.Field) sqldb.DecodeFunc {
	return func(v *columnar.Vector, cell []byte, at uint32) *sqldb.BadValue {
		n := 0
		switch dimensions := binary.BigEndian.Uint32(cell); {
		case dimensions == 0: // an empty array
		case dimensions > 1:
			return sqldb.Unfit("", fmt.Sprintf("is an array with %d dimensions", dimensions))
		case binary.BigEndian.Uint32(cell[16:]) != 1:
			return sqldb.Unfit("", "is an array whose first index is not 1")
		default:
			n = int(binary.BigEndian.Uint32(cell[12:]))
		}

		elements, offset := &v.Kids[0], uint32(20)
		for i := range n {
			value, start, next := sqldb.NextCell(cell, offset)
			offset = next
			if value == nil {
				elements.Null()
			} else if bad := element.Decode(elements, value, at+start); bad != nil {
				elements.Pop(element.Type, i) // leave v unchanged
				return bad
			}
		}

		v.AddList(n)
		return nil
	}
}
