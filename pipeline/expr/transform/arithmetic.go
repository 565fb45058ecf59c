package transform

import (
	"math"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// binary compiles an arithmetic operator. The types of results are those of DuckDB.
func (c *compiler) binary(e *sqlparse.Expr) value {
	left, right := e.Args[0], e.Args[1]
	switch {
	case e.Op == "-" && looksLikeDate(e):
		return c.fail(e, "%.80s subtracts numbers; put a date in single quotes, as in '2026-01-31'", e)
	case right.Op == sqlparse.Interval && (e.Op == "+" || e.Op == "-"):
		return c.addInterval(e, left, right)
	case left.Op == sqlparse.Interval && e.Op == "+":
		return c.addInterval(e, right, left)
	}
	return c.arithmetic(e, e.Op, c.operand(left), c.operand(right))
}

// looksLikeDate reports whether a subtraction has the form 2026-11-30.
func looksLikeDate(e *sqlparse.Expr) bool {
	isNumber := func(e *sqlparse.Expr, digits int) bool { return e.Op == sqlparse.Number && len(e.Text) == digits }
	left := e.Args[0]
	return left.Op == "-" && isNumber(left.Args[0], 4) && isNumber(left.Args[1], 2) && isNumber(e.Args[1], 2)
}

// arithmetic compiles an operator for operands that are already compiled. Division and any operation
// with a float yield a float. All others are exact.
func (c *compiler) arithmetic(e *sqlparse.Expr, op sqlparse.Op, a, b value) value {
	if HasDate(a.Type) || HasDate(b.Type) {
		return c.dateArithmetic(e, a, b)
	}

	a, b = c.numbers(e, a, b)
	if anyInvalid(a, b) {
		return value{}
	}
	if op == "//" && (!isInteger(a.Type) || !isInteger(b.Type)) {
		return c.fail(e, "// divides integers, but this is %s and %s; use trunc(a / b)", sqlparse.TypeName(a.Type), sqlparse.TypeName(b.Type))
	}

	if op == "/" || isFloat(a.Type) || isFloat(b.Type) {
		t := doubleType
		if isFloat(a.Type) || isFloat(b.Type) {
			t = commonType(a.Type, b.Type)
		}
		operate := floatOperations[op]
		return c.strict(e, t, []value{c.toFloat(e, a, t), c.toFloat(e, b, t)}, rowwise(func(r *row) { r.putFloat(operate(r.float(0), r.float(1))) }))
	}

	t := exactType(op, a.Type, b.Type)
	if op == "*" && t.Kind == columnar.Decimal && c.hasWideFactor(e) {
		t.Precision = columnar.MaxPrecision
	}
	remainderOverflows := op == "%" && max(wholeDigits(a.Type), wholeDigits(b.Type))+t.Scale > columnar.MaxPrecision
	if t.Scale > t.Precision || remainderOverflows {
		return c.fail(e, "%.80s needs more than %d digits; round an operand, or CAST it to DOUBLE", e, columnar.MaxPrecision)
	}

	operate := exactOperations[op]
	if op != "*" {
		operate = atScale(a.Type.Scale, b.Type.Scale, operate)
	}
	return c.strict(e, t, []value{a, b}, exactKernel(t, operate, op == "%" || op == "//"))
}

// hasWideFactor reports whether e reads one of Scope.WideFactors without casting it.
func (c *compiler) hasWideFactor(e *sqlparse.Expr) bool {
	if e.Op == sqlparse.Column {
		return slices.Contains(c.WideFactors, e.Text)
	}
	return !e.IsCast() && slices.ContainsFunc(e.Args, c.hasWideFactor)
}

var floatOperations = map[sqlparse.Op]func(a, b float64) float64{
	"+": func(a, b float64) float64 { return a + b },
	"-": func(a, b float64) float64 { return a - b },
	"*": func(a, b float64) float64 { return a * b },
	"/": func(a, b float64) float64 { return a / b },
	"%": math.Mod,
}

var exactOperations = map[sqlparse.Op]operation{
	"+": add, "-": subtract, "*": multiply,
	"//": dividing(func(a, b int128) (int128, bool) { return divideRounded(a, b, towardZero), true }),
	"%": dividing(func(a, b int128) (int128, bool) {
		_, remainder := divide(a, b)
		return remainder, true
	}),
}

// dividing wraps an operation so that it fails for a divisor of zero.
func dividing(operate operation) operation {
	return func(a, b int128) (int128, bool) {
		if b == (int128{}) {
			return b, false
		}
		return operate(a, b)
	}
}

// exactType returns the type of an operation on integers and decimals.
func exactType(op sqlparse.Op, a, b columnar.Type) columnar.Type {
	whole := max(wholeDigits(a), wholeDigits(b))
	scale := max(a.Scale, b.Scale)
	switch {
	case isInteger(a) && isInteger(b):
		t := integerType(a, b)
		if isInteger(t) && !t.Equal(a) && !t.Equal(b) {
			return bigintType
		}
		return t
	case op == "%":
		return decimalType(whole+scale, scale)
	case op != "*":
		return decimalType(whole+scale+1, scale)
	}

	t := decimalType(precisionOf(a)+precisionOf(b), a.Scale+b.Scale)
	if max(precisionOf(a), precisionOf(b)) <= columnar.Narrow && t.Scale < columnar.Narrow {
		t.Precision = min(t.Precision, columnar.Narrow)
	}
	return t
}

// integerType returns the smallest type that holds two integer types.
func integerType(a, b columnar.Type) columnar.Type {
	if isUnsigned(a) == isUnsigned(b) {
		return columnar.Type{Kind: max(a.Kind, b.Kind)}
	}
	signed, unsigned := min(a.Kind, b.Kind), max(a.Kind, b.Kind)
	if unsigned == columnar.Uint64 {
		return hugeType
	}
	return columnar.Type{Kind: max(signed, columnar.Int16+unsigned-columnar.Uint8)}
}

// numbers checks the operands of an operator, and gives types to those that have none.
func (c *compiler) numbers(e *sqlparse.Expr, a, b value) (_, _ value) {
	if anyInvalid(a, b) {
		return a, b
	}
	a, b = fitInteger(a, b), fitInteger(b, a)
	return c.number(e, e.Args[0], a, b), c.number(e, e.Args[1], b, a)
}

// fitInteger gives an integer literal the type of another integer if it fits.
func fitInteger(v, other value) value {
	if v.flexible && !other.flexible && isInteger(other.Type) {
		if fitted := tryConvert(v, other.Type); !fitted.invalid() {
			return fitted
		}
	}
	return v
}

// unknownNumber is the type of a number that is read from text, whose digits are not known in advance.
var unknownNumber = decimalType(columnar.MaxPrecision, 9)

// number checks that the argument arg of e is a number. other is the other operand, if there is one.
func (c *compiler) number(e, arg *sqlparse.Expr, v, other value) value {
	isKnownNull := v.isNull() && !v.unbound
	switch {
	case v.invalid() || isNumber(v.Type):
		return v
	case !v.untyped:
		return c.wrongType(e, arg, v, "a number")
	case isKnownNull && isNumber(other.Type), isFloat(other.Type):
		return c.parse(e, v, other.Type)
	case isKnownNull, v.constant != nil && isInteger(other.Type):
		return c.parse(e, v, bigintType)
	}

	c.differs(arg, "DuckDB reads %.80s as a DOUBLE", arg)
	return c.parse(e, v, unknownNumber)
}

// wrongType reports that the argument arg of e should be of another type.
func (c *compiler) wrongType(e, arg *sqlparse.Expr, v value, want string) value {
	name := string(e.Op)
	switch e.Op {
	case sqlparse.Call:
		name = e.Text
	case sqlparse.Negate:
		name = "-"
	}
	return c.fail(arg, "%s needs %s, but %.80s is %.80s; add a CAST", name, want, arg, sqlparse.TypeName(v.Type))
}

func (c *compiler) negative(e *sqlparse.Expr, v value) value {
	v = c.number(e, e.Args[0], v, value{})
	if v.invalid() {
		return v
	}

	if isFloat(v.Type) {
		return c.strict(e, v.Type, []value{v}, rowwise(func(r *row) { r.putFloat(-r.float(0)) }))
	}
	return c.mapExact(e, v.Type, v, func(x int128) (int128, bool) { return x.Neg(), true })
}

// quotientOr compiles e. If it divides integers or decimals and t is a decimal, the result is the exact
// quotient, rounded to t.
func (c *compiler) quotientOr(e *sqlparse.Expr, t columnar.Type, try bool) (_ value, exact bool) {
	if e.Op != "/" || t.Kind != columnar.Decimal {
		return c.value(e), false
	}

	a, b := c.numbers(e, c.operand(e.Args[0]), c.operand(e.Args[1]))
	if !isExact(a.Type) || !isExact(b.Type) {
		return c.arithmetic(e, e.Op, a, b), false
	}

	shift := t.Scale + b.Type.Scale - a.Type.Scale
	run := exactKernel(t, dividing(func(a, b int128) (int128, bool) { return scaledQuotient(a, b, shift) }), true)
	return c.strict(e, t, []value{a, b}, func(r *row) {
		r.try = try
		run(r)
	}), true
}

// roundedQuotientOr is quotientOr for round(a / b, digits).
func (c *compiler) roundedQuotientOr(e *sqlparse.Expr, t columnar.Type) value {
	roundsQuotient := e.Op == sqlparse.Call && e.Text == "round" && len(e.Args) == 2 && e.Args[0].Op == "/"
	if !roundsQuotient || t.Kind != columnar.Decimal {
		return c.value(e)
	}

	// A separate compiler keeps an invalid argument from being reported twice.
	trial := newCompiler(c.Scope)
	digits, ok := trial.constantInteger(e.Args[1], trial.operand(e.Args[1]))
	if !ok || digits < 0 || digits > columnar.MaxPrecision {
		return c.value(e)
	}

	v, exact := c.quotientOr(e.Args[0], decimalType(columnar.MaxPrecision, int(digits)), false)
	if !exact && !v.invalid() {
		v = round(c, e, []value{v, c.integer(e, e.Args[1], c.operand(e.Args[1]))})
	}
	return v
}
