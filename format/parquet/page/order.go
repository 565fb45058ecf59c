package page

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
)

// orderOf gives what compares two values of a column, as statistics have them, in the order that the format's specification gives the
// type.
func orderOf(c Column) func(a, b []byte) int {
	switch c.Type.Kind {
	case columnar.Float32:
		return func(a, b []byte) int { return cmp.Compare(float32Of(a), float32Of(b)) }
	case columnar.Float64:
		return func(a, b []byte) int { return cmp.Compare(float64Of(a), float64Of(b)) }
	case columnar.Uint32:
		return func(a, b []byte) int {
			return cmp.Compare(binary.LittleEndian.Uint32(a), binary.LittleEndian.Uint32(b))
		}
	case columnar.Uint64:
		return func(a, b []byte) int {
			return cmp.Compare(binary.LittleEndian.Uint64(a), binary.LittleEndian.Uint64(b))
		}
	}
	switch {
	case c.Physical == pqformat.Int32:
		return func(a, b []byte) int {
			return cmp.Compare(int32(binary.LittleEndian.Uint32(a)), int32(binary.LittleEndian.Uint32(b)))
		}
	case c.Physical == pqformat.Int64:
		return func(a, b []byte) int {
			return cmp.Compare(int64(binary.LittleEndian.Uint64(a)), int64(binary.LittleEndian.Uint64(b)))
		}
	case c.Type.Kind == columnar.Decimal:
		return func(a, b []byte) int { // big-endian two's complement of one length
			return cmp.Or(cmp.Compare(int8(a[0]), int8(b[0])), bytes.Compare(a[1:], b[1:]))
		}
	}
	return bytes.Compare
}

func float32Of(b []byte) float32 { return math.Float32frombits(binary.LittleEndian.Uint32(b)) }

func float64Of(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }
