package transform

import (
	"cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// explicitCast compiles CAST and TRY_CAST.
func (c *compiler) explicitCast(e *sqlparse.Expr) value {
	arg := e.Args[0]
	t := e.Type
	try := e.Op == sqlparse.TryCast
	v, exact := c.quotientOr(arg, t, try)
	if exact || v.invalid() || t.Kind == 0 {
		return v
	}

	v = c.respell(e, c.retype(e, v, t), t, true)
	switch from := v.Type; {
	case v.isNull() || from.Equal(t):
	case from.Kind == columnar.Bool && isNumber(t):
		v = c.strict(e, columnar.Type{Kind: columnar.Int8}, []value{v}, rowwise(func(r *row) {
			r.out.I32 = append(r.out.I32, int32(truthOf(r.args[0].Bool[r.at])/isTrue))
		}))
	case isNumber(from) && t.Kind == columnar.Bool:
		v = c.strict(e, t, []value{c.toFloat(e, v, doubleType)}, rowwise(func(r *row) { r.putBool(r.float(0) != 0) }))
	case HasDate(from) && from.Kind != columnar.Date && t.Kind == columnar.Time:
		v = c.strict(e, t, []value{c.micros(e, v)}, rowwise(func(r *row) { r.putInteger(floorMod(r.integer(0), microsPerDay)) }))
	case from.Scale > 0 && t.Kind == columnar.String && c.sampledScale(e.Args[0]) != "":
		c.warnings = append(c.warnings, message.Warnf("expression", "has as many decimal places as were inferred for %s, which can change between runs; cast it to a DECIMAL first", c.sampledScale(e.Args[0])))
	case castDiffers(from, t):
		c.differs(e, "a CAST from %s to %s has its own rules in DuckDB", sqlparse.TypeName(from), sqlparse.TypeName(t))
	}

	return c.cast(e, c.roundHalfAway(e, v, t), columnar.Column{Type: t, Cast: columnar.CastLossy}, try)
}

// castDiffers reports whether DuckDB converts some values between two types differently.
func castDiffers(from, to columnar.Type) bool {
	switch {
	case from.Kind.Nested(), from.Kind == columnar.Binary, to.Kind == columnar.Binary:
		return true
	case isFloat(from) && to.Kind == columnar.Decimal: // 1.005 is a tie only as text
		return true
	case to.Kind == columnar.String:
		return !hasPlainText(from)
	}
	return from.Kind.IsNanos() && !to.Kind.IsNanos() && to.Kind != columnar.Date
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

	from := v.Type
	changesNanos := HasDate(from) && HasDate(to.Type) && from.Kind.IsNanos() != to.Type.Kind.IsNanos()
	if changesNanos && (from.Kind == columnar.Date || to.Type.Kind == columnar.Date) {
		micros := columnar.Column{Type: columnar.Type{Kind: columnar.Timestamp}, Cast: to.Cast} // there is no direct cast
		return c.cast(e, c.cast(e, v, micros, try), to, try)
	}

	caster, err := columnar.NewCaster(v.Column, to)
	if err != nil {
		return c.fail(e, "cannot cast %s to %s", sqlparse.TypeName(v.Type), sqlparse.TypeName(to.Type))
	}

	to.Name = cmp.Or(to.Name, v.Name)
	if v.unbound || caster.Copies() {
		if v.unbound {
			v.constant = null(to.Type).constant
		}
		v.Column = to
		v.untyped = false
		v.flexible = false
		v.trait = ""
		v.fallback = nil
		return v
	}

	var out columnar.Vector
	eval := func(f *frame) *columnar.Vector {
		out.Reset(to.Type)
		_ = caster.Cast(v.eval(f), &out, &f.Data, func(r columnar.Refused) error { // fails only if this does
			if !try {
				f.failed = append(f.failed, &format.DataError{Offset: format.Unplaced, Row: int64(r.Row) + 1,
					Column: to.Name, Value: r.Value, Reason: advice.Plain(string(r.Reason))})
			}
			return nil
		})
		return &out
	}
	return c.fold(e, value{Column: to, eval: eval}, v)
}
