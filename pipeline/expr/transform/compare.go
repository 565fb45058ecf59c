package transform

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// outcomes holds each comparison's result for less, equal and greater.
var outcomes = map[sqlparse.Op][3]byte{
	"<": {isTrue, isFalse, isFalse}, "=": {isFalse, isTrue, isFalse}, ">": {isFalse, isFalse, isTrue},
	">=": {isFalse, isTrue, isTrue}, "<>": {isTrue, isFalse, isTrue}, "<=": {isTrue, isTrue, isFalse},
}

// cell is one value that is not NULL.
type cell struct {
	*columnar.Vector
	batch *columnar.Batch
	at    int
}

func (c cell) bytes() []byte { return c.batch.Bytes(c.Str[c.at]) }

func (v value) cell() cell { return cell{&v.constant.Columns[0], v.constant, 0} }

// ordering returns the three-way comparison of a type. As in PostgreSQL and DuckDB, NaN equals
// itself and exceeds every number; cmp.Compare puts it first, hence the negation.
func ordering(t columnar.Type) func(x, y cell) int {
	switch {
	case t.Kind.Spans():
		return func(x, y cell) int { return bytes.Compare(x.bytes(), y.bytes()) }
	case t.Kind == columnar.Bool:
		return func(x, y cell) int { return cmp.Compare(truthOf(x.Bool[x.at]), truthOf(y.Bool[y.at])) }
	case t.Kind == columnar.Float32:
		return func(x, y cell) int { return cmp.Compare(-y.F32[y.at], -x.F32[x.at]) }
	case t.Kind == columnar.Float64:
		return func(x, y cell) int { return cmp.Compare(-y.F64[y.at], -x.F64[x.at]) }
	case t.Kind == columnar.Uint32:
		return func(x, y cell) int { return cmp.Compare(uint32(x.I32[x.at]), uint32(y.I32[y.at])) }
	case t.Kind == columnar.Uint64:
		return func(x, y cell) int { return cmp.Compare(uint64(x.I64[x.at]), uint64(y.I64[y.at])) }
	case t.Kind == columnar.UUID:
		return func(x, y cell) int {
			a, b := x.I128[x.at], y.I128[y.at]
			return cmp.Or(cmp.Compare(uint64(a.Hi), uint64(b.Hi)), cmp.Compare(a.Lo, b.Lo))
		}
	case t.Width() == 4:
		return func(x, y cell) int { return cmp.Compare(x.I32[x.at], y.I32[y.at]) }
	case t.Width() == 8:
		return func(x, y cell) int { return cmp.Compare(x.I64[x.at], y.I64[y.at]) }
	}
	return func(x, y cell) int { return x.I128[x.at].Compare(y.I128[y.at]) }
}

// compare compiles a comparison. It returns nil after reporting an error.
func (c *compiler) compare(e *sqlparse.Expr, op sqlparse.Op, a, b value) predicate {
	given := []value{c.asNumeral(e, a, b), c.asNumeral(e, b, a)}
	ordered := op != "=" && op != "<>"
	outcome := outcomes[op]
	if ordered && (c.refuseTextOrder(e, given[0], given[1]) || c.refuseTextOrder(e, given[1], given[0])) {
		return nil
	}

	a, b, ok := c.unify(e, given[0], given[1])
	if !ok {
		return nil
	}

	if ordered {
		if order, checked := c.checkedOrder(a.Type, given...); checked {
			return testPairs(a, b, func(f *frame, row int, x, y cell) byte {
				if sign, known := order(f, row, x, y); known {
					return outcome[sign+1]
				}
				return isUnknown
			})
		}
	}

	order := orderOf(a.Type, ordered, given...)
	if b.constant == nil || b.isNull() {
		return testPairs(a, b, func(_ *frame, _ int, x, y cell) byte { return outcome[order(x, y)+1] })
	}

	// Comparisons with a constant have faster loops.
	bound := b.cell()
	return test(a, func(f *frame, v *columnar.Vector, out []byte) {
		switch t := a.Type; {
		case t.Width() == 4 && t.Kind != columnar.Uint32:
			compareIntegers(v.I32, bound.I32[0], outcome, out)
		case t.Width() == 8 && t.Kind != columnar.Uint64:
			compareIntegers(v.I64, bound.I64[0], outcome, out)
		default:
			for i := range out {
				out[i] = outcome[order(cell{v, f.Batch, i}, bound)+1]
			}
		}
	})
}

// refuseTextOrder reports an error if v is text and other is a number or time. Quoting the latter would
// compile, but select the wrong rows.
func (c *compiler) refuseTextOrder(e *sqlparse.Expr, v, other value) bool {
	isScalar := isNumber(other.Type) || other.Type.Kind.Temporal()
	if !isText(v.Type) || v.untyped || !isScalar {
		return false
	}

	t := other.Type
	otherForms := ""
	if isExact(t) {
		t = unknownNumber
	} else if HasDate(t) {
		t = columnar.Type{Kind: columnar.TimestampTZ}
		otherForms = "; for dates such as 12/31/2025, declare the column as a date with its format"
	}
	c.fail(e, "cannot compare %s with %s; %s%s", sqlparse.TypeName(v.Type), sqlparse.TypeName(other.Type), castAdvice(asVarchar(v.expr, v.Type), t), otherForms)
	return true
}

// compareIntegers is the branch-free path for integers, decimals, dates and timestamps.
func compareIntegers[T int32 | int64](values []T, bound T, outcome [3]byte, out []byte) {
	for i, v := range values {
		order := 0
		if v >= bound {
			order = 1
		}
		above := 0
		if v > bound {
			above = 1
		}
		out[i] = outcome[order+above]
	}
}

// in searches the constants of the operand's type in a sorted set, and compares the other elements
// one by one.
func (c *compiler) in(e *sqlparse.Expr) predicate {
	v, scoped := share(c.value(e.Args[0]))
	var set []cell
	var terms []predicate
	for _, arg := range e.Args[1:] {
		element := c.listElement(arg, v)
		if element.constant != nil && !element.isNull() && element.Type.Equal(v.Type) {
			set = append(set, element.cell())
		} else {
			terms = append(terms, c.compare(arg, "=", v, element))
		}
	}

	if len(set) > 0 {
		order := orderOf(v.Type, false, v)
		slices.SortFunc(set, order)
		terms = append(terms, test(v, func(f *frame, v *columnar.Vector, out []byte) {
			for i := range out {
				_, found := slices.BinarySearchFunc(set, cell{v, f.Batch, i}, order)
				out[i] = truthOf(found)
			}
		}))
	}
	return scoped(combine(sqlparse.Or, terms...))
}
