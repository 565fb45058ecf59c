package transform

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/pipeline/internal/sqlparse"
)

// Scope is what expressions can refer to.
type Scope struct {
	Columns []columnar.Column
	Untyped map[string]bool // string columns that were inferred from no values
	// Vars holds the template variables. If it is nil, expressions can be checked but not evaluated.
	Vars map[string]string
}

type compiler struct {
	Scope
	names []string
	used  []bool
	errs  []*sqlparse.Error
}

// value is a compiled expression. The zero value stands for one whose error is already reported.
type value struct {
	columnar.Column
	eval     func(*frame) *columnar.Vector
	constant *columnar.Batch // its only row, if it is constant
	untyped  bool            // a string or NULL that takes the type of what it is compared with
	unbound  bool            // a placeholder for a constant whose variables are not known yet
}

func (v value) invalid() bool { return v.Type.Kind == 0 }

func (v value) isNull() bool { return v.constant != nil && v.constant.Columns[0].Nulls > 0 }

// text returns a constant string that is not NULL.
func (v value) text() string { return string(v.constant.Bytes(v.constant.Columns[0].Str[0])) }

var (
	stringType = columnar.Type{Kind: columnar.String}
	boolType   = columnar.Type{Kind: columnar.Bool}
)

func (c *compiler) fail(e *sqlparse.Expr, text string, args ...any) value {
	c.errs = append(c.errs, sqlparse.Errorf(e.Pos, text, args...))
	return value{}
}

func (c *compiler) value(e *sqlparse.Expr) value {
	switch e.Op {
	case sqlparse.Star:
		return c.fail(e, "* can appear only once")
	case sqlparse.Column:
		return c.column(e)
	case sqlparse.Null:
		return null(stringType)
	case sqlparse.String:
		unbound := false
		v := literal(sqlparse.Expand(e.Text, func(name string) string {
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
		v := c.roundHalfAway(e, retype(c.value(e.Args[0]), e.Type), e.Type)
		return c.cast(e, v, columnar.Column{Type: e.Type, Cast: columnar.CastLossy}, e.Op == sqlparse.TryCast)
	}
	return boolValue(c.predicate(e))
}

func (c *compiler) variable(e *sqlparse.Expr, name string) string {
	if c.Vars != nil && c.Vars[name] == "" {
		c.fail(e, "the variable {%s} has no value", name)
	}
	return c.Vars[name]
}

func (c *compiler) column(e *sqlparse.Expr) value {
	i := sqlparse.Lookup(c.names, e.Text)
	switch {
	case e.Table != "" && c.isStruct(e.Table):
		return c.fail(e, "%.80s.%.80s: struct fields are not supported; use a top-level column, in double quotes if its name contains a dot", e.Table, e.Text)
	case e.Table != "":
		return c.fail(e, "unknown table %s; put a column name that contains a dot in double quotes", e.Table)
	case i < 0 && len(c.errs) > 100: // suggestions are slow
		return value{}
	case i < 0:
		return c.fail(e, "unknown column %.80q; the columns are %.300s%s", e.Text, strings.Join(c.names, ", "), decode.DidYouMean(e.Text, c.names))
	}
	e.Text, c.used[i] = c.names[i], true
	return value{Column: c.Columns[i], untyped: c.Untyped[e.Text], eval: func(f *frame) *columnar.Vector { return &f.Columns[i] }}
}

func (c *compiler) isStruct(name string) bool {
	i := sqlparse.Lookup(c.names, name)
	return i >= 0 && c.Columns[i].Type.Kind == columnar.Struct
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
		one, n := &b.Columns[0], f.Rows
		v.Valid, v.Nulls, v.Bool = repeat(v.Valid, one.Valid, n), one.Nulls*n, repeat(v.Bool, one.Bool, n)
		v.I32, v.I64, v.I128 = repeat(v.I32, one.I32, n), repeat(v.I64, one.I64, n), repeat(v.I128, one.I128, n)
		v.F32, v.F64 = repeat(v.F32, one.F32, n), repeat(v.F64, one.F64, n)
		for _, span := range one.Str {
			v.Str = repeat(v.Str, []columnar.Span{{Off: uint32(len(f.Data)), Len: span.Len}}, n)
			f.Data = append(f.Data, b.Bytes(span)...)
		}
		return v
	}}
}

// convert is an implicit cast. It rounds only to a float.
func (c *compiler) convert(e *sqlparse.Expr, v value, t columnar.Type) value {
	to := columnar.Column{Type: t, Cast: columnar.CastExact}
	if isFloat(t) {
		to.Cast = columnar.CastLossy
	}
	return c.cast(e, v, to, false)
}

// tryConvert converts a constant. The result is invalid if it does not fit.
func tryConvert(v value, t columnar.Type) value { return new(compiler).convert(&sqlparse.Expr{}, v, t) }

// cast converts v. A value that does not fit fails its row or, with try, becomes NULL.
func (c *compiler) cast(e *sqlparse.Expr, v value, to columnar.Column, try bool) value {
	if v.invalid() || to.Type.Kind == 0 {
		return value{}
	}
	if v.isNull() && v.untyped {
		v = null(to.Type)
	}
	if from := v.Type; HasDate(from) && HasDate(to.Type) && from.Kind.IsNanos() != to.Type.Kind.IsNanos() && (from.Kind == columnar.Date || to.Type.Kind == columnar.Date) {
		micros := columnar.Column{Type: columnar.Type{Kind: columnar.Timestamp}, Cast: to.Cast} // there is no direct cast
		return c.cast(e, c.cast(e, v, micros, try), to, try)
	}
	caster, err := columnar.NewCaster(v.Column, to)
	if err != nil {
		return c.fail(e, "cannot cast %s to %s", sqlparse.TypeName(v.Type), sqlparse.TypeName(to.Type))
	}
	if to.Name = cmp.Or(to.Name, v.Name); v.unbound || caster.Copies() {
		if v.unbound {
			v.constant = null(to.Type).constant
		}
		v.Column, v.untyped = to, false
		return v
	}
	var out columnar.Vector
	eval := func(f *frame) *columnar.Vector {
		out.Reset(to.Type)
		_ = caster.Cast(v.eval(f), &out, &f.Data, func(r columnar.Refused) error { // fails only if this does
			if !try {
				f.failed = append(f.failed, &format.DataError{Offset: format.Unplaced, Row: int64(r.Row) + 1,
					Column: to.Name, Value: r.Value, Reason: string(r.Reason)})
			}
			return nil
		})
		return &out
	}
	if v.constant == nil {
		return value{Column: to, eval: eval}
	}
	f := &frame{Batch: &columnar.Batch{Rows: 1}}
	if eval(f); len(f.failed) > 0 {
		return c.fail(e, "%v", f.failed[0])
	}
	folded := constant(to.Type, out, f.Data)
	folded.Required = to.Required
	return folded
}
