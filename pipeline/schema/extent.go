package schema

import (
	"math"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// needed returns a type that a column of the integer or decimal type own must hold to take the sampled
// numbers. It returns own if there are none, or for any other type.
func needed(e columnar.Extent, own columnar.Type) columnar.Type {
	if _, exact := fixed(own); !exact || e.Numbers == nil {
		return own
	}

	whole, scale := 0, 0
	for n := e.Numbers; n != nil; n = n.Next {
		whole = max(whole, n.Whole)
		scale = max(scale, n.Scale)
	}

	if scale > 0 || e.Wide || own.Kind == columnar.Decimal {
		return columnar.Type{Kind: columnar.Decimal, Precision: whole + scale, Scale: scale}
	}
	for _, kind := range []columnar.Kind{own.Kind, columnar.Int16, columnar.Int32} {
		if least, most := bounds(kind); least <= e.Min && e.Max <= most {
			return columnar.Type{Kind: kind}
		}
	}
	return columnar.Type{Kind: columnar.Int64}
}

// bounds returns the range of an integer kind, as far as an int64 reaches.
func bounds(k columnar.Kind) (least, most int64) {
	most = map[columnar.Kind]int64{columnar.Int8: math.MaxInt8, columnar.Int16: math.MaxInt16, columnar.Int32: math.MaxInt32, columnar.Int64: math.MaxInt64,
		columnar.Uint8: math.MaxUint8, columnar.Uint16: math.MaxUint16, columnar.Uint32: math.MaxUint32, columnar.Uint64: math.MaxInt64}[k]
	if k <= columnar.Int64 {
		least = -most - 1
	}
	return least, most
}

// countNumbers counts the sampled numbers that have at most so many digits before and after the point.
func countNumbers(e columnar.Extent, whole, scale int) (count int) {
	for n := e.Numbers; n != nil; n = n.Next {
		if n.Whole <= whole && n.Scale <= scale {
			count += n.Count
		}
	}
	return count
}

// onlyNumbers reports whether every sampled value of a column is a number that a decimal can hold.
func onlyNumbers(c columnar.Column) bool {
	return spelling.IsNumber(c.Type.Kind) && countNumbers(c.Sample.Extent, math.MaxInt, math.MaxInt) == c.Sample.Values
}

// fewMisfits is how many values can be bad rows even if their column has no others.
const fewMisfits = 10

// hasChanged reports whether most sampled values do not fit a column's known type. Then the column has
// changed, and rejecting them would commit an export that lacks most of its rows.
func (d Difference) hasChanged() bool {
	e := d.source.Sample.Extent
	known := d.known.Type
	isString := d.source.Type.Kind == columnar.String
	mixed := isString || d.source.Type.Kind == columnar.JSON
	areQuotedNumbers := isString && countNumbers(e, math.MaxInt, math.MaxInt) == e.Values && d.change.Name == ""

	fits := 0
	switch t, exact := fixed(known); {
	case areQuotedNumbers: // JSON strings, none of which fits
	case exact:
		fits = countNumbers(e, t.Precision-t.Scale, t.Scale)
	case spelling.IsNumber(known.Kind):
		fits = countNumbers(e, math.MaxInt, math.MaxInt)
	case known.Kind == columnar.String && (mixed || d.change.Length > 0):
		fits = e.Values
	case mixed:
		fits = e.Others
	}

	return e.Values-fits > max(fewMisfits, fits)
}
