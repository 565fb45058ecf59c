package parquet

import (
	"encoding/binary"
	"strconv"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// keepNanos turns a kind that converts to microseconds into one that keeps the file's nanoseconds,
// if that is the file's unit.
func (k leafKind) keepNanos(of pqformat.TimeUnit) leafKind {
	if _, ok := of.Value.(*pqformat.NanoSeconds); !ok {
		return k
	}
	nanos := leafKind{physical: k.physical, typ: columnar.Type{Kind: k.typ.Kind.Nanos()}, otherUnit: &k}
	if nanos.typ.Kind == columnar.TimeNS {
		nanos.look = checkNanosOfDay
	}
	return nanos
}

func checkNanosOfDay(v *values, from int, r *refusals) {
	for i, n := range v.I64[from:] {
		if n < 0 || n >= 1000*microsPerDay {
			r.add(from+i, strconv.FormatInt(n, 10), errOfDay, adviceMend)
		}
	}
}

// int96Nanos is like int96s, but keeps nanoseconds at the cost of range.
func int96Nanos(raw, v *values, r *refusals) {
	for _, s := range raw.Str {
		micros, rest, _ := splitInt96(raw.data[s.Off:][:12])
		n, err := columnar.JoinNanos(micros, rest)
		if err != nil {
			text := withNanos(columnar.Type{Kind: columnar.Timestamp}, micros, rest)
			r.add(len(v.I64), text, err.(columnar.Refusal), advice.DeclareAs("timestamp"))
		}
		v.I64 = append(v.I64, n)
	}
}

// splitInt96 returns the microseconds since 1970, the remaining nanoseconds, and the day since 1970.
func splitInt96(b []byte) (micros, nanos, day int64) {
	micros, nanos, _ = unit{parts: 1000}.count(int64(binary.LittleEndian.Uint64(b)))
	day = int64(int32(binary.LittleEndian.Uint32(b[8:]))) - julianEpoch
	return min(max(day, -maxDays), maxDays)*microsPerDay + micros, nanos, day
}
