package postgres

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// field maps a source column to a table column, and converts its values.
type field struct {
	column                    // the table's column
	index      int            // the position of the source's column
	source     string         // its name
	zone       *time.Location // the zone in which instants are written; usually nil
	from       columnar.Type  // the type of the source's column
	native     string         // the source's type in PostgreSQL, or ""
	binaryType string         // if set, the source's strings are the binary form of this base type
	kind       columnar.Kind  // the kind of the column's base type; 0 if only the server can parse it
	verbatim   bool           // the source's bytes are the value's text
	direct     bool           // values are encoded by appendDirect, without going through text

	exact    func(text []byte) bool   // reports whether a value is stored unrounded; may be nil
	localize func(text []byte) []byte // rewrites money for the server's locale; may be nil

	replacesNUL bool // a NUL byte in text becomes U+FFFD instead of an error
}

// newFields pairs each source column with the table column at the same index of matched. It leaves
// out generated columns, which cannot be written.
func newFields(source []columnar.Column, matched []column) (fields []field) {
	for i, to := range matched {
		if to.generated {
			continue
		}

		from := source[i]
		f := field{column: to, index: i, source: from.Name, from: from.Type, native: nativeType(from.Native), kind: kinds[to.base],
			exact: sourceExactness(to, from), localize: localizer(to, from)}
		if from.Native.Binary {
			f.binaryType = parseBuiltIn(f.native).base
		}
		f.verbatim = f.from.Kind == columnar.String && f.binaryType == "" && !to.array
		f.direct = f.storesUnchanged()
		fields = append(fields, f)
	}
	return fields
}

// storesUnchanged reports whether the column has the source's kind and keeps every value of it, so that
// nothing needs a value's text.
func (f *field) storesUnchanged() bool {
	keepsMicros := f.exact == nil || f.modifier < 0 || f.modifier == maxTimePrecision
	switch {
	case f.array || f.kind == 0:
		return false
	case f.kind == columnar.String && f.exact != nil:
		return false
	case f.binaryType != "":
		isPreciseTime := f.kind != columnar.Decimal && keepsMicros
		return f.binaryType == f.base && (f.exact == nil || isPreciseTime)
	case f.from.Kind != f.kind || f.kind == columnar.Decimal:
		return false
	}
	return keepsMicros
}

// appendDirect appends the binary form of the ith value of v, without going through text. It
// requires f.direct.
func (f *field) appendDirect(dst []byte, b *columnar.Batch, v *columnar.Vector, i int) ([]byte, *format.DataError) {
	order := binary.BigEndian
	if f.binaryType != "" {
		return append(dst, b.Bytes(v.Str[i])...), nil
	}

	switch f.kind {
	case columnar.String, columnar.JSON:
		text, bad := f.withoutNUL(b.Bytes(v.Str[i]))
		if f.kind == columnar.JSON && f.base == "jsonb" {
			dst = append(dst, jsonbVersion)
		}
		return append(dst, text...), bad
	case columnar.Binary:
		return append(dst, b.Bytes(v.Str[i])...), nil
	case columnar.Bool:
		if v.Bool[i] {
			return append(dst, 1), nil
		}
		return append(dst, 0), nil
	case columnar.Int16:
		return order.AppendUint16(dst, uint16(v.I32[i])), nil
	case columnar.Int32:
		return order.AppendUint32(dst, uint32(v.I32[i])), nil
	case columnar.Int64:
		return order.AppendUint64(dst, uint64(v.I64[i])), nil
	case columnar.Float32:
		return order.AppendUint32(dst, math.Float32bits(v.F32[i])), nil
	case columnar.Float64:
		return order.AppendUint64(dst, math.Float64bits(v.F64[i])), nil
	case columnar.UUID:
		return order.AppendUint64(order.AppendUint64(dst, uint64(v.I128[i].Hi)), v.I128[i].Lo), nil
	case columnar.Date:
		if days := v.I32[i]; columnar.MinDate <= days && days <= columnar.MaxDate {
			return order.AppendUint32(dst, uint32(days-epochDays)), nil
		}
	case columnar.Time:
		if micros := v.I64[i]; 0 <= micros && micros < microsPerDay {
			return order.AppendUint64(dst, uint64(micros)), nil
		}
	case columnar.Timestamp, columnar.TimestampTZ:
		if micros := v.I64[i]; columnar.MinTimestamp <= micros && micros <= columnar.MaxTimestamp {
			return order.AppendUint64(dst, uint64(micros-epochMicros)), nil
		}
	}

	// Only a date or time that is out of range gets here. Formatting it yields the error to report.
	_, outOfRange := v.Append(nil, f.from, i)
	return dst, &format.DataError{Reason: advice.Plain(outOfRange.Error())}
}

// checkedText returns the text to store for the cursor's next value, which is not NULL, and
// advances the cursor. It rejects a value that the column would round, and applies the option nul.
// The text may point into scratch or the batch.
func (f *field) checkedText(scratch *[]byte, b *columnar.Batch, cursor *columnar.Cursor) (text []byte, bad *format.DataError) {
	if f.verbatim {
		i, _ := cursor.Next()
		text = b.Bytes(cursor.Vector().Str[i])
	} else {
		var err error
		if text, err = f.appendText((*scratch)[:0], b, cursor, f.array); err != nil {
			return nil, &format.DataError{Reason: advice.Plain(err.Error())}
		}
		*scratch = text
	}

	if f.from.Kind.Spans() || f.array {
		if text, bad = f.withoutNUL(text); bad != nil {
			return nil, bad
		}
	}

	if text, bad = f.unambiguous(text); bad != nil {
		return nil, bad
	}

	if f.from.Kind.Spans() && spelling.IsNumber(f.kind) && !f.array {
		if bad = upsert.CheckCode(text); bad != nil {
			return nil, bad
		}
	}

	text = f.trimInteger(text)
	if f.exact != nil && !f.exact(text) {
		return nil, upsert.Inexact(text, f.declared, f.hasMicros())
	}

	if f.localize != nil {
		text = f.localize(text)
	}
	return text, nil
}

// trimInteger turns 4.0, which the server would refuse for an integer column, into 4.
func (f *field) trimInteger(text []byte) []byte {
	if spelling.IsInteger(f.kind) && !f.array {
		return spelling.TrimZeroFraction(text)
	}
	return text
}
