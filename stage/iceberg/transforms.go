//go:build !slim

package iceberg

import (
	"encoding/binary"
	"math"
	"math/bits"
	"time"
	"unicode/utf8"

	"github.com/apache/iceberg-go"
	"github.com/twmb/murmur3"

	"github.com/clinkctl/clinkctl/columnar"
)

// Partition transforms over vectors. The library's would allocate for every row.

// appendValue appends the partition value for a vector's i-th non-NULL value, in Iceberg's binary
// single-value serialization.
func (f *partitionField) appendValue(dst []byte, b *columnar.Batch, t columnar.Type, i int) []byte {
	v := &b.Columns[f.column]
	switch transform := f.Transform.(type) {
	case iceberg.IdentityTransform:
		return appendSingle(dst, b, v, t, i)
	case iceberg.TruncateTransform:
		return appendTruncated(dst, b, v, t, i, transform.Width)
	case iceberg.BucketTransform:
		hashed := appendHashed(dst, b, v, t, i)
		bucket := murmur3.Sum32(hashed[len(dst):]) & math.MaxInt32 % uint32(transform.NumBuckets)
		return binary.LittleEndian.AppendUint32(hashed[:len(dst)], bucket)
	}
	return binary.LittleEndian.AppendUint32(dst, uint32(sinceEpoch(f.Transform, v, t.Kind, i)))
}

func appendSingle(dst []byte, b *columnar.Batch, v *columnar.Vector, t columnar.Type, i int) []byte {
	switch {
	case t.Kind.Spans():
		return append(dst, b.Bytes(v.Str[i])...)
	case t.Kind == columnar.Bool && v.Bool[i]:
		return append(dst, 1)
	case t.Kind == columnar.Bool:
		return append(dst, 0)
	case t.Kind == columnar.Int32 || t.Kind == columnar.Date:
		return binary.LittleEndian.AppendUint32(dst, uint32(v.I32[i]))
	case t.Kind == columnar.UUID:
		bits := v.I128[i].BigEndian()
		return append(dst, bits[:]...)
	case t.Kind == columnar.Decimal && t.Precision > columnar.Narrow:
		return appendDecimal(dst, v.I128[i])
	case t.Kind == columnar.Decimal:
		return appendDecimal(dst, columnar.Int128Of(v.I64[i]))
	}
	return binary.LittleEndian.AppendUint64(dst, uint64(v.I64[i]))
}

// appendHashed appends the bytes that choose a bucket. They stay the same when a column's type is promoted.
func appendHashed(dst []byte, b *columnar.Batch, v *columnar.Vector, t columnar.Type, i int) []byte {
	switch {
	case t.Kind == columnar.Int32 || t.Kind == columnar.Date:
		return binary.LittleEndian.AppendUint64(dst, uint64(v.I32[i]))
	case t.Kind.IsNanos():
		return binary.LittleEndian.AppendUint64(dst, uint64(floorDiv(v.I64[i], 1000)))
	}
	return appendSingle(dst, b, v, t, i)
}

// appendTruncated rounds a number down to a multiple of width, or keeps so many characters or bytes. As in
// Java, the least integers wrap around.
func appendTruncated(dst []byte, b *columnar.Batch, v *columnar.Vector, t columnar.Type, i, width int) []byte {
	down := func(n int64) int64 { return floorDiv(n, int64(width)) * int64(width) }
	switch {
	case t.Kind == columnar.Int32:
		return binary.LittleEndian.AppendUint32(dst, uint32(down(int64(v.I32[i]))))
	case t.Kind == columnar.Int64:
		return binary.LittleEndian.AppendUint64(dst, uint64(down(v.I64[i])))
	case t.Kind == columnar.Decimal && t.Precision <= columnar.Narrow:
		return appendDecimal(dst, columnar.Int128Of(down(v.I64[i])))
	case t.Kind == columnar.Decimal:
		n := v.I128[i]
		high := uint64(n.Hi - down(n.Hi))
		lo, borrow := bits.Sub64(n.Lo, bits.Rem64(high, n.Lo, uint64(width)), 0)
		return appendDecimal(dst, columnar.Int128{Hi: n.Hi - int64(borrow), Lo: lo})
	}

	text := b.Bytes(v.Str[i])
	end := 0
	for ; width > 0 && end < len(text); width-- {
		size := 1
		if t.Kind == columnar.String {
			_, size = utf8.DecodeRune(text[end:])
		}
		end += size
	}
	return append(dst, text[:end]...)
}

// sinceEpoch applies a time transform.
func sinceEpoch(unit iceberg.Transform, v *columnar.Vector, kind columnar.Kind, i int) int64 {
	var hours int64
	switch kind {
	case columnar.Date:
		hours = int64(v.I32[i]) * 24
	case columnar.Timestamp, columnar.TimestampTZ:
		hours = floorDiv(v.I64[i], time.Hour.Microseconds())
	default:
		hours = floorDiv(v.I64[i], time.Hour.Nanoseconds())
	}

	switch unit.(type) {
	case iceberg.HourTransform:
		return hours
	case iceberg.DayTransform:
		return floorDiv(hours, 24)
	}
	year, month, _ := columnar.CivilOf(int32(floorDiv(hours, 24)))
	if _, years := unit.(iceberg.YearTransform); years {
		return int64(year - 1970)
	}
	return int64((year-1970)*12 + month - 1)
}

// floorDiv divides by a positive number, and rounds toward negative infinity.
func floorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}
	return a / b
}

// appendDecimal appends an unscaled value in the fewest big-endian two's complement bytes.
func appendDecimal(dst []byte, v columnar.Int128) []byte {
	all := v.BigEndian()
	b := all[:]
	for len(b) > 1 && b[0] == byte(int8(b[1])>>7) {
		b = b[1:]
	}
	return append(dst, b...)
}
