package transform

import (
	"bytes"
	"encoding/binary"
	"math/big"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Partial is the state of one aggregate. Its JSON is stored until a run is decided.
type Partial struct {
	Count int64 `json:"count"` // of the values that are not NULL

	// Sum is exact. It counts units of the last decimal place, or of the smallest float.
	Sum *big.Int `json:"sum,omitempty"`
	// Infinities has the bits positiveInfinity and negativeInfinity. Both together mean NaN.
	Infinities int `json:"infinities,omitempty"`

	Extreme []byte `json:"extreme,omitempty"` // the minimum or maximum, as pack returns it
}

// aggregate is a compiled call of an aggregate function.
type aggregate struct {
	function string
	argument value     // invalid in count(*)
	filter   predicate // nil without FILTER
	result   value     // describes the result, and cannot be evaluated

	order func(x, y cell) int // nil unless the function is min or max

	selected selection
	kept     columnar.Vector
	wide     []int128
	floats   floatSum
}

func compileAggregate(call sqlparse.Aggregate, scope Scope) (*aggregate, *sqlparse.Error) {
	c := newCompiler(scope)
	a := &aggregate{function: call.Function}
	if call.Filter != nil {
		a.filter = c.predicate(call.Filter)
	}
	if call.Argument != nil {
		a.argument = c.value(call.Argument)
	}
	if len(c.errs) > 0 {
		return nil, c.errs[0]
	}

	e := &sqlparse.Expr{Pos: call.Pos, Op: sqlparse.Call, Text: call.Function, Args: []*sqlparse.Expr{call.Argument}}
	switch call.Function {
	case sqlparse.Count:
		a.result.Type = bigintType
	case sqlparse.Sum, sqlparse.Avg:
		a.argument = c.number(e, call.Argument, a.argument, value{})
		a.result.Type = doubleType
		if call.Function == sqlparse.Sum && isExact(a.argument.Type) {
			a.result.Type = decimalType(columnar.MaxPrecision, a.argument.Type.Scale)
		}
	default:
		a.compileExtreme(c, e)
	}
	if len(c.errs) > 0 {
		return nil, c.errs[0]
	}

	a.result.Name = call.String()
	return a, nil
}

// compileExtreme completes a call of min or max, whose result is one of the argument's values.
func (a *aggregate) compileExtreme(c *compiler, e *sqlparse.Expr) {
	v := a.argument
	if v.Type.Kind.Nested() {
		c.wrongType(e, e.Args[0], v, "values that have an order")
	}
	a.result = value{Column: columnar.Column{Type: v.Type}, untyped: v.untyped, trait: v.trait}
	a.order = orderOf(v.Type, true, v)
}

// add adds the frame's rows to p. See Checks.Add for counted.
func (a *aggregate) add(p *Partial, f *frame, counted []Verdict) {
	truth := a.rowsOf(f, counted)
	if a.argument.invalid() {
		p.Count += int64(countTrue(truth, f.Rows))
		return
	}

	v := a.valuesOf(f, truth)
	values := len(v.Valid) - v.Nulls
	if values == 0 || len(f.failed) > 0 {
		return
	}

	batch := Partial{Count: int64(values)}
	switch t := a.argument.Type; {
	case a.function == sqlparse.Count:
	case a.order != nil:
		batch.Extreme = pack(cell{v, f.Batch, a.findExtreme(f.Batch, v, values)}, t)
	case isFloat(t):
		batch.Sum, batch.Infinities = a.floats.of(v)
	default:
		batch.Sum = sumUnscaled(unscaled(&a.wide, v, t))
	}
	a.merge(p, batch)
}

// findExtreme returns the index of the minimum or maximum among the n values of v.
func (a *aggregate) findExtreme(b *columnar.Batch, v *columnar.Vector, n int) (best int) {
	isMin := a.function == sqlparse.Min
	switch t := a.argument.Type; {
	case t.Width() == 4 && t.Kind != columnar.Uint32:
		return extremeInteger(v.I32[:n], isMin)
	case t.Width() == 8 && t.Kind != columnar.Uint64:
		return extremeInteger(v.I64[:n], isMin)
	}

	for i := 1; i < n; i++ {
		if a.before(cell{v, b, i}, cell{v, b, best}) {
			best = i
		}
	}
	return best
}

// extremeInteger is the fast path for integers, decimals, dates and timestamps.
func extremeInteger[T int32 | int64](values []T, isMin bool) int {
	if isMin {
		return slices.Index(values, slices.Min(values))
	}
	return slices.Index(values, slices.Max(values))
}

// before reports whether x replaces y as the minimum or maximum.
func (a *aggregate) before(x, y cell) bool {
	if a.function == sqlparse.Min {
		return a.order(x, y) < 0
	}
	return a.order(x, y) > 0
}

// rowsOf returns the truth values that select the rows to aggregate, or nil for all rows.
func (a *aggregate) rowsOf(f *frame, counted []Verdict) []byte {
	if a.filter == nil {
		return counted
	}

	truth := a.filter(f)
	if counted != nil {
		f.excuse(0, func(row int64) bool { return counted[row] != isTrue })
		for row := range truth {
			truth[row] = min(truth[row], counted[row])
		}
	}
	return truth
}

// valuesOf evaluates the argument, and returns its values in the rows that truth selects.
func (a *aggregate) valuesOf(f *frame, truth []byte) *columnar.Vector {
	earlier := len(f.failed)
	v := a.argument.eval(f)
	if truth == nil {
		return v
	}

	f.excuse(earlier, func(row int64) bool { return truth[row] != isTrue })
	a.selected.set(truth)
	a.kept.Reset(a.argument.Type)
	a.selected.copy(&a.kept, v, a.argument.Column)
	return &a.kept
}

func countTrue(truth []byte, rows int) int {
	if truth == nil {
		return rows
	}
	return bytes.Count(truth, []byte{isTrue})
}

// merge adds other to p, and leaves other unchanged.
func (a *aggregate) merge(p *Partial, other Partial) {
	if other.Count == 0 {
		return
	}

	if a.order != nil {
		t := a.argument.Type
		if p.Count == 0 || a.before(unpack(other.Extreme, t), unpack(p.Extreme, t)) {
			p.Extreme = other.Extreme
		}
	}

	if other.Sum != nil {
		if p.Sum == nil {
			p.Sum = new(big.Int)
		}
		p.Sum.Add(p.Sum, other.Sum)
	}
	p.Infinities |= other.Infinities
	p.Count += other.Count
}

// finish returns the aggregate's result as a vector of row, or false if it does not fit its type.
func (a *aggregate) finish(p Partial, row *columnar.Batch) (v columnar.Vector, fits bool) {
	v.Valid = []byte{1}
	switch t := a.argument.Type; {
	case a.function == sqlparse.Count:
		v.I64 = []int64{p.Count}
	case p.Count == 0:
		v = columnar.Vector{}
		v.Null()
	case a.order != nil && t.Kind.Spans():
		v.Str = []columnar.Span{{Off: uint32(len(row.Data)), Len: uint32(len(p.Extreme))}}
		row.Data = append(row.Data, p.Extreme...)
	case a.order != nil:
		v = *unpack(p.Extreme, t).Vector
	case a.function == sqlparse.Avg:
		v.F64 = []float64{p.quotient(t, p.Count)}
	case isFloat(t):
		v.F64 = []float64{p.quotient(t, 1)}
	default:
		v.I128 = []int128{fromBig(p.Sum)}
		return v, p.Sum.BitLen() < 128 && v.I128[0].Fits(columnar.MaxPrecision)
	}
	return v, true
}

// pack returns a copy of a value of a type that is not nested, as bytes.
func pack(c cell, t columnar.Type) []byte {
	if t.Kind.Spans() {
		return bytes.Clone(c.bytes())
	}

	var one columnar.Vector
	gatherValues(&one, c.Vector, []int32{int32(c.at)})
	packed, _ := binary.Append(nil, binary.BigEndian, firstValue(&one, t)) // it has a fixed size
	return packed
}

// unpack is the inverse of pack.
func unpack(packed []byte, t columnar.Type) cell {
	v := &columnar.Vector{Valid: []byte{1}}
	if t.Kind.Spans() {
		v.Str = []columnar.Span{{Len: uint32(len(packed))}}
	} else {
		_, _ = binary.Decode(packed, binary.BigEndian, firstValue(v, t)) // pack has written that size
	}
	return cell{v, &columnar.Batch{Data: packed}, 0}
}

// firstValue makes a vector of a fixed-size type hold one value, and returns the slice that has it.
func firstValue(v *columnar.Vector, t columnar.Type) any {
	switch {
	case t.Kind == columnar.Bool:
		v.Bool = resize(v.Bool, 1)
		return v.Bool
	case t.Kind == columnar.Float32:
		v.F32 = resize(v.F32, 1)
		return v.F32
	case t.Kind == columnar.Float64:
		v.F64 = resize(v.F64, 1)
		return v.F64
	case t.Width() == 4:
		v.I32 = resize(v.I32, 1)
		return v.I32
	case t.Width() == 8:
		v.I64 = resize(v.I64, 1)
		return v.I64
	}
	v.I128 = resize(v.I128, 1)
	return v.I128
}
