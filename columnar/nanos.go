package columnar

import (
	"bytes"
	"math"
)

const (
	errNanosRange Refusal = "is outside the range of nanosecond timestamps, 1677-09-21 to 2262-04-11"
	errSubNanos   Refusal = "has more than 9 fractional digits"
)

// IsNanos reports whether values of the kind count nanoseconds.
func (k Kind) IsNanos() bool { return TimeNS <= k && k <= TimestampTZNS }

// Micros returns the microsecond counterpart of a nanosecond kind, and any other kind unchanged.
func (k Kind) Micros() Kind {
	if k.IsNanos() {
		return k - TimeNS + Time
	}
	return k
}

// Nanos returns the nanosecond counterpart of a microsecond kind, and any other kind unchanged.
func (k Kind) Nanos() Kind {
	if Time <= k && k <= TimestampTZ {
		return k - Time + TimeNS
	}
	return k
}

// Temporal reports whether the kind is a date, a time or a timestamp, in any unit.
func (k Kind) Temporal() bool { return Date <= k && k <= TimestampTZ || k.IsNanos() }

// splitNanos rounds down to microseconds and returns the remainder, 0 to 999.
func splitNanos(nanos int64) (micros, rest int64) {
	if nanos%1000 < 0 {
		return nanos/1000 - 1, nanos%1000 + 1000
	}
	return nanos / 1000, nanos % 1000
}

// JoinNanos returns micros*1000 + rest, for a rest of 0 to 999. Overflow is a Refusal.
func JoinNanos(micros, rest int64) (int64, error) {
	nanos := micros*1000 + rest
	if micros > math.MaxInt64/1000 || micros < math.MinInt64/1000-1 || (nanos < 0) != (micros < 0) {
		return 0, errNanosRange
	}
	return nanos, nil
}

// ParseNanos parses a value of a nanosecond kind. The syntax is that of its microsecond
// counterpart, with up to nine fractional digits.
func ParseNanos(text []byte, k Kind) (int64, error) {
	var buf [64]byte
	var micros, rest int64
	if point := bytes.IndexByte(text, '.'); point >= 0 {
		fraction := text[point+1:][:digits(text[point+1:])]
		for i := 6; i < 9; i++ {
			rest *= 10
			if i < len(fraction) {
				rest += int64(fraction[i] - '0')
			}
		}
		if len(fraction) > 9 && !allZeros(fraction[9:]) {
			return 0, errSubNanos
		}
		text = cutNanos(buf[:0], text, point)
	}
	var err error
	switch k {
	case TimeNS:
		micros, err = ParseTime(text)
	case TimestampNS:
		micros, err = ParseTimestamp(text)
	default:
		micros, err = ParseTimestampTZ(text)
	}
	if err != nil {
		return 0, err
	}
	return JoinNanos(micros, rest)
}

// appendNanos formats a value like its microsecond counterpart, with nine digits if it needs them.
func appendNanos(dst []byte, nanos int64, k Kind) (_ []byte, err error) {
	micros, rest := splitNanos(nanos)
	if k == TimeNS {
		dst, err = AppendTime(dst, micros)
	} else {
		dst, err = AppendTimestamp(dst, micros)
	}
	if err != nil {
		return dst, err
	}
	if rest != 0 {
		if micros%microsPerSecond == 0 {
			dst = append(dst, ".000000"...)
		}
		dst = append(dst, byte('0'+rest/100), byte('0'+rest/10%10), byte('0'+rest%10))
	}
	if k == TimestampTZNS {
		dst = append(dst, 'Z')
	}
	return dst, nil
}

// nanosRule is timeRule for two kinds of which at least one counts nanoseconds. Dates have no rule.
func nanosRule(from, to Kind, lossy bool) rule {
	r := rule{values: copyValues}
	if from.Micros() != to.Micros() {
		if !isStamp(from.Micros()) || !isStamp(to.Micros()) {
			return rule{}
		}
		r = timeRule(Type{Kind: from.Micros()}, Type{Kind: to.Micros()}, lossy)
	}
	switch {
	case !to.IsNanos():
		return rule{least: CastExact, advice: adviceRound, values: nanosToMicros(lossy), rounded: errNanos}
	case !from.IsNanos():
		// This counts as safe despite the smaller range, so that files of both units can be read together.
		r.values = microsToNanos
	}
	return r
}

func nanosToMicros(lossy bool) func(c *Caster, src, dst *Vector) {
	return func(c *Caster, src, dst *Vector) {
		for i, v := range src.I64 {
			if micros, rest := splitNanos(v); lossy || rest == 0 {
				dst.I64 = append(dst.I64, micros)
			} else if !c.refuse(i, errNanos) {
				return
			}
		}
	}
}

func microsToNanos(c *Caster, src, dst *Vector) {
	for i, v := range src.I64 {
		if nanos, err := JoinNanos(v, 0); err == nil {
			dst.I64 = append(dst.I64, nanos)
		} else if !c.refuse(i, errNanosRange) {
			return
		}
	}
}
