package mysql

import (
	"database/sql/driver"
	"encoding/binary"
	"math"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// packedBytes is the size of a packed cell. A cell, which holds one value of a row, is normally
// text, as it is for rows from the log. But the driver has already decoded a query's numbers, so the
// common kinds are packed instead: a zero byte, which starts no number's text, and then 64 bits.
const packedBytes = 9

func isPacked(cell []byte) bool { return len(cell) == packedBytes && cell[0] == 0 }

// appendPacked appends a driver's value as a packed cell, after the cell's length. It appends
// nothing and reports false unless kind is Int32, Int64 or Float64, and the value fits that kind.
func appendPacked(data []byte, value driver.Value, kind columnar.Kind) (_ []byte, ok bool) {
	var bits uint64
	switch v := value.(type) {
	case int64:
		fitsInt32 := kind == columnar.Int32 && v == int64(int32(v))
		bits = uint64(v)
		ok = kind == columnar.Int64 || fitsInt32
	case float64:
		bits = math.Float64bits(v)
		ok = kind == columnar.Float64
	}
	if !ok {
		return data, false
	}

	data = binary.BigEndian.AppendUint32(data, packedBytes)
	return binary.BigEndian.AppendUint64(append(data, 0), bits), true
}

// decoderOf returns a decoder for the cells of a type, which accepts both text and packed cells.
func decoderOf(t columnar.Type) sqldb.DecodeFunc {
	text := sqldb.DecodeText(t)
	if t.Kind != columnar.Int32 && t.Kind != columnar.Int64 && t.Kind != columnar.Float64 {
		return text
	}

	return func(v *columnar.Vector, cell []byte, at uint32) *sqldb.BadValue {
		if !isPacked(cell) {
			return text(v, cell, at)
		}

		bits := binary.BigEndian.Uint64(cell[1:])
		switch t.Kind {
		case columnar.Int32:
			v.I32 = append(v.I32, int32(bits))
		case columnar.Int64:
			v.I64 = append(v.I64, int64(bits))
		default:
			v.F64 = append(v.F64, math.Float64frombits(bits))
		}
		v.Valid = append(v.Valid, 1)
		return nil
	}
}
