package transform

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// maxData limits the text of a batch, whose spans have 32 bits.
const maxData = 1 << 31

// maxValue limits a computed text.
const maxValue = 256 << 20

// row is the state of a kernel: its arguments without the rows in which any is NULL, and its result.
type row struct {
	*frame
	args   []*columnar.Vector
	types  []columnar.Type
	out    *columnar.Vector
	result columnar.Type
	n      int // values in each argument
	at     int // the one under evaluation

	expr     *sqlparse.Expr
	exprText string
	column   string // of the first argument
	try      bool   // a failure only makes the result NULL
	failures []*format.DataError
	nulls    []int // the indexes without a result, including those that failed
}

// A kernel adds to out a value for each index below n, in order, or else fails or calls putNull at it.
type kernel func(*row)

// rowwise returns the kernel that calls one for each index.
func rowwise(one func(*row)) kernel {
	return func(r *row) {
		for r.at = 0; r.at < r.n; r.at++ {
			one(r)
		}
	}
}

// strict returns a value of type t that is NULL wherever an argument is.
func (c *compiler) strict(e *sqlparse.Expr, t columnar.Type, args []value, run kernel) value {
	if anyInvalid(args...) {
		return value{}
	}

	r := &row{args: make([]*columnar.Vector, len(args)), out: &columnar.Vector{}, result: t, expr: e, column: args[0].Name}
	for _, arg := range args {
		r.types = append(r.types, arg.Type)
	}

	var present selection
	var truth []byte
	aligned := make([]columnar.Vector, len(args))
	eval := func(f *frame) *columnar.Vector {
		for i, arg := range args {
			r.args[i] = arg.eval(f)
		}
		r.out.Reset(t)
		r.out.Valid, r.out.Nulls = intersect(r.out.Valid, r.args)

		// The kernel reads all arguments at one index, so remove the values in rows where another
		// argument is NULL.
		if slices.ContainsFunc(r.args, func(v *columnar.Vector) bool { return v.Nulls != r.out.Nulls }) {
			truth = resize(truth, f.Rows)
			for i, valid := range r.out.Valid {
				truth[i] = valid * isTrue
			}
			present.set(truth)
			for i, v := range r.args {
				aligned[i].Reset(args[i].Type)
				present.copy(&aligned[i], v, args[i].Column)
				r.args[i] = &aligned[i]
			}
		}

		r.frame = f
		r.n = f.Rows - r.out.Nulls
		r.failures = r.failures[:0]
		r.nulls = r.nulls[:0]
		run(r)
		r.placeNulls()
		return r.out
	}

	return c.fold(e, value{Column: columnar.Column{Name: r.column, Type: t}, eval: eval}, args...)
}

// intersect returns which rows have a value in every vector, and how many do not.
func intersect(dst []byte, vectors []*columnar.Vector) (valid []byte, nulls int) {
	valid = append(dst[:0], vectors[0].Valid...)
	nulls = vectors[0].Nulls
	for _, v := range vectors[1:] {
		for i := 0; v.Nulls > 0 && i < len(valid); i++ {
			nulls += int(valid[i] &^ v.Valid[i])
			valid[i] &= v.Valid[i]
		}
	}
	return valid, nulls
}

// placeNulls makes NULLs of the rows without a result, and gives their errors the row instead of the index.
func (r *row) placeNulls() {
	nulls := r.nulls
	failures := r.failures
	index := 0
	for i := 0; len(nulls) > 0; i++ {
		if r.out.Valid[i] == 0 {
			continue
		}
		if nulls[0] == index {
			r.out.Valid[i] = 0
			r.out.Nulls++
			nulls = nulls[1:]
		}
		if len(failures) > 0 && failures[0].Row == int64(index) {
			failures[0].Row = int64(i) + 1
			failures = failures[1:]
		}
		index++
	}

	if !r.try {
		r.failed = append(r.failed, r.failures...)
	}
}

// fold evaluates v once if all its arguments are constant.
func (c *compiler) fold(e *sqlparse.Expr, v value, args ...value) value {
	switch {
	case slices.ContainsFunc(args, func(arg value) bool { return arg.constant == nil }):
		return v
	case slices.ContainsFunc(args, func(arg value) bool { return arg.unbound }):
		v.constant = null(v.Type).constant
		v.unbound = true
		return v
	}

	f := &frame{Batch: &columnar.Batch{Rows: 1}}
	one := v.eval(f)
	if len(f.failed) > 0 {
		return c.fail(e, "%v", f.failed[0])
	}
	folded := constant(v.Type, *one, f.Data)
	folded.Required = v.Required
	return folded
}

// fail fails the row. The reason follows the text of the expression, and must not quote a value.
func (r *row) fail(reason string) {
	if r.exprText == "" {
		r.exprText = fmt.Sprintf("%.80s ", r.expr)
	}
	r.putNull()
	r.failures = append(r.failures, &format.DataError{Offset: format.Unplaced, Row: int64(r.at), Reason: advice.Plain(r.exprText + reason)})
}

// refuse fails the row because of a value, which the reason follows.
func (r *row) refuse(value []byte, reason string) {
	r.putNull()
	r.failures = append(r.failures, &format.DataError{Offset: format.Unplaced, Row: int64(r.at), Column: r.column, Value: string(value), Reason: advice.Plain(reason)})
}

func (r *row) overflow() {
	reason := "overflows " + sqlparse.TypeName(r.result)
	if r.expr.Op == "*" && r.result.Precision == columnar.Narrow {
		reason += fmt.Sprintf("; CAST the first operand to DECIMAL(38,%d), and the result to the type that the output needs", r.types[0].Scale)
	}
	r.fail(reason)
}

func (r *row) text(arg int) []byte { return r.Bytes(r.args[arg].Str[r.at]) }

// integer returns an argument that is held in 64 bits.
func (r *row) integer(arg int) int64 { return r.args[arg].I64[r.at] }

func (r *row) float(arg int) float64 {
	if r.types[arg].Kind == columnar.Float32 {
		return float64(r.args[arg].F32[r.at])
	}
	return r.args[arg].F64[r.at]
}

func (r *row) putNull() { r.nulls = append(r.nulls, r.at) }

func (r *row) putBool(b bool) { r.out.Bool = append(r.out.Bool, b) }

func (r *row) putInteger(n int64) { r.out.I64 = append(r.out.I64, n) }

func (r *row) putFloat(x float64) {
	if r.result.Kind == columnar.Float32 {
		r.out.F32 = append(r.out.F32, float32(x))
	} else {
		r.out.F64 = append(r.out.F64, x)
	}
}

// putText adds a text to the result. data must be the batch's Data with that text appended.
func (r *row) putText(data []byte) {
	if r.fits(len(data) - len(r.Data)) {
		r.out.Str = append(r.out.Str, columnar.Span{Off: uint32(len(r.Data)), Len: uint32(len(data) - len(r.Data))})
		r.Data = data
	}
}

// fits fails the row unless the batch has room for a text of that size.
func (r *row) fits(size int) bool {
	if size > maxValue || int64(size) > maxData-int64(len(r.Data)) {
		r.fail("yields too much text")
		return false
	}
	return true
}

// putPart yields a slice of the first argument without copying it.
func (r *row) putPart(part []byte) {
	span := r.args[0].Str[r.at]
	if len(part) > 0 {
		span.Off += uint32(cap(r.text(0)) - cap(part))
	}
	span.Len = uint32(len(part))
	r.out.Str = append(r.out.Str, span)
}
