package transform

import (
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Scope is what expressions can refer to.
type Scope struct {
	Columns []columnar.Column
	Untyped map[string]bool // string columns that were inferred from no values
	Traits  map[string]Trait
	// WideFactors has the columns whose decimals give a product 38 digits, where DuckDB stops at 18.
	WideFactors []string
	// Vars holds the template variables. If it is nil, expressions can be checked but not evaluated.
	Vars map[string]string
	// Env holds the values for getenv. They are needed only to evaluate it.
	Env map[string]string
}

type compiler struct {
	Scope
	names []string
	errs  []*sqlparse.Error
	reads []int // the columns in the order of their uses

	inFilter    bool
	differences []*sqlparse.Error // see Program.Differences
	warnings    []message.Message
	jsonLengths []*sqlparse.Expr
	comparisons []TextComparison
}

func newCompiler(scope Scope) *compiler {
	return &compiler{Scope: scope, names: Names(scope.Columns)}
}

// value is a compiled expression. The zero value stands for one whose error is already reported.
type value struct {
	columnar.Column
	expr     *sqlparse.Expr // that it was compiled from
	eval     func(*frame) *columnar.Vector
	constant *columnar.Batch // its only row, if it is constant
	untyped  bool            // a string or NULL that takes the type of what it is compared with
	unbound  bool            // a placeholder for a constant whose variables are not known yet
	flexible bool            // an integer literal, which takes the type of another integer if it fits
	trait    Trait
	fallback *fallback // set if it has the values of a column with the trait Fallback
}

func (v value) invalid() bool { return v.Type.Kind == 0 }

func (v value) isNull() bool { return v.constant != nil && v.constant.Columns[0].Nulls > 0 }

// isKnownConstant reports whether v is a constant that is not NULL and needs no unknown variable.
func (v value) isKnownConstant() bool { return v.constant != nil && !v.unbound && !v.isNull() }

// text returns a constant string that is not NULL.
func (v value) text() string { return string(v.constant.Bytes(v.constant.Columns[0].Str[0])) }

var (
	stringType = columnar.Type{Kind: columnar.String}
	boolType   = columnar.Type{Kind: columnar.Bool}
	bigintType = columnar.Type{Kind: columnar.Int64}
	doubleType = columnar.Type{Kind: columnar.Float64}
	dateType   = columnar.Type{Kind: columnar.Date}
	microsType = columnar.Type{Kind: columnar.Timestamp}
)

func (c *compiler) fail(e *sqlparse.Expr, text string, args ...any) value {
	c.errs = append(c.errs, sqlparse.Errorf(e.Pos, text, args...))
	return value{}
}

// differs notes that DuckDB could give another result for e.
func (c *compiler) differs(e *sqlparse.Expr, text string, args ...any) {
	c.differences = append(c.differences, sqlparse.Errorf(e.Pos, text, args...))
}

func anyInvalid(values ...value) bool { return slices.ContainsFunc(values, value.invalid) }

func (c *compiler) value(e *sqlparse.Expr) value {
	v := c.compileValue(e)
	v.expr = e
	return v
}

func (c *compiler) compileValue(e *sqlparse.Expr) value {
	switch e.Op {
	case sqlparse.Star:
		return c.invalidStar(e)
	case sqlparse.Column:
		return c.column(e)
	case sqlparse.Field:
		return c.field(e)
	case sqlparse.Null:
		return null(stringType)
	case sqlparse.String:
		unbound := false
		v := literal(template.ExpandSQL(e.Text, func(name string) string {
			unbound = c.Vars == nil
			return c.variable(e, name)
		}))
		v.unbound = unbound
		return v
	case sqlparse.Number:
		return c.convert(e, literal(e.Text), numberType(e.Text))
	case sqlparse.Bool:
		return c.convert(e, literal(e.Text), boolType)
	case sqlparse.Cast, sqlparse.TryCast:
		return c.explicitCast(e)
	case sqlparse.CheckedCast:
		return c.checkedCast(e)
	case exactNumber:
		return c.parse(e, c.value(e.Args[0]), unknownNumber)
	case sqlparse.Call:
		return c.call(e)
	case sqlparse.Case, sqlparse.SimpleCase:
		return c.caseOf(e)
	case sqlparse.Negate:
		return c.negative(e, c.operand(e.Args[0]))
	case "+", "-", "*", "/", "//", "%":
		return c.binary(e)
	case "||":
		return c.join(e, []value{c.operand(e.Args[0]), c.operand(e.Args[1])})
	case sqlparse.Interval:
		return c.fail(e, "an INTERVAL can only be added to or subtracted from a date or timestamp")
	}
	return boolValue(c.predicate(e))
}

func (c *compiler) variable(e *sqlparse.Expr, name string) string {
	if c.Vars != nil && c.Vars[name] == "" {
		c.fail(e, "the variable {%s} has no value", name)
	}
	return c.Vars[name]
}

// operand is value for the argument of an operator or function. There, the type of a numeric literal
// follows DuckDB, because it decides the type of the result.
func (c *compiler) operand(e *sqlparse.Expr) value {
	v := c.unpadded(e, c.value(e))
	if e.Op != sqlparse.Number || v.invalid() {
		return v
	}

	if t := v.Type; t.Kind == columnar.Decimal {
		t.Precision = min(len(strings.TrimPrefix(e.Text, "-"))-strings.Count(e.Text, "."), columnar.MaxPrecision)
		v = c.convert(e, v, t)
	}
	v.flexible = isExact(v.Type) && !strings.Contains(e.Text, ".")
	return v
}

// numberType returns the type of a numeric literal.
func numberType(text string) columnar.Type {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n == int64(int32(n)) {
		return columnar.Type{Kind: columnar.Int32}
	} else if err == nil {
		return columnar.Type{Kind: columnar.Int64}
	}

	whole, fraction, _ := strings.Cut(strings.TrimLeft(text, "+-0"), ".")
	if digits := len(whole) + len(fraction); digits <= columnar.MaxPrecision && !strings.ContainsAny(text, "eE") {
		return columnar.Type{Kind: columnar.Decimal, Precision: max(digits, 1), Scale: len(fraction)}
	}
	return columnar.Type{Kind: columnar.Float64}
}

func literal(text string) value {
	var one columnar.Vector
	one.AddSpan(columnar.Span{Len: uint32(len(text))})
	v := constant(stringType, one, []byte(text))
	v.untyped = true
	return v
}

func null(t columnar.Type) value {
	var one columnar.Vector
	one.Reset(t)
	one.Null()
	v := constant(t, one, nil)
	v.untyped = true
	return v
}

// constant returns a value that repeats the only row of one.
func constant(t columnar.Type, one columnar.Vector, data []byte) value {
	b := &columnar.Batch{Rows: 1, Columns: []columnar.Vector{one}, Data: data}
	v := &columnar.Vector{Kids: one.Kids}
	return value{Column: columnar.Column{Type: t}, constant: b, eval: func(f *frame) *columnar.Vector {
		one := &b.Columns[0]
		n := f.Rows
		v.Valid = repeat(v.Valid, one.Valid, n)
		v.Nulls = one.Nulls * n
		v.Bool = repeat(v.Bool, one.Bool, n)
		v.I32 = repeat(v.I32, one.I32, n)
		v.I64 = repeat(v.I64, one.I64, n)
		v.I128 = repeat(v.I128, one.I128, n)
		v.F32 = repeat(v.F32, one.F32, n)
		v.F64 = repeat(v.F64, one.F64, n)
		for _, span := range one.Str {
			v.Str = repeat(v.Str, []columnar.Span{{Off: uint32(len(f.Data)), Len: span.Len}}, n)
			f.Data = append(f.Data, b.Bytes(span)...)
		}
		return v
	}}
}
