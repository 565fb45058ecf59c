package transform

import (
	"bytes"
	"math"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Assign returns e as a value for a column, with a cast if their types differ. It refuses a
// conversion that could lose data or that turns another type into text.
func Assign(e *sqlparse.Expr, to columnar.Column, scope Scope) (*sqlparse.Expr, []*sqlparse.Error) {
	c := newCompiler(scope)
	v := c.retype(e, c.value(e), to.Type)
	if v.invalid() || to.Type.Kind == 0 {
		return e, c.errs
	}

	_, unsafe := columnar.NewCaster(v.Column, columnar.Column{Type: to.Type})
	switch {
	case to.Required && v.isNull() && !v.unbound:
		c.fail(e, "column %s is NOT NULL, but the value is NULL", to.Name)
	case v.Type.Equal(to.Type) && (e.Op != sqlparse.String || to.Type.Kind == columnar.String):
		return e, c.errs
	case v.untyped, v.constant != nil && commonType(v.Type, to.Type).Kind != 0:
		c.convert(e, v, to.Type)
	case unsafe != nil || isText(to.Type) && !isText(v.Type):
		c.fail(e, "column %s is %s, but %.80s is %s; change the column's type or add a CAST", to.Name, sqlparse.TypeName(to.Type), e, sqlparse.TypeName(v.Type))
	}
	return &sqlparse.Expr{Pos: e.Pos, Op: sqlparse.Cast, Args: []*sqlparse.Expr{e}, Type: to.Type}, c.errs
}

// AssignChecked is Assign for a computed value, whose type is wider than most of its values. Whether
// the conversion loses data is checked for each row.
func AssignChecked(e *sqlparse.Expr, to columnar.Column, scope Scope) (*sqlparse.Expr, []*sqlparse.Error) {
	c := newCompiler(scope)
	switch v := c.value(e); {
	case v.invalid() || to.Type.Kind == 0 || v.Type.Equal(to.Type):
		return e, c.errs
	case isFloat(v.Type) && isExact(to.Type) && (e.Op != sqlparse.Call || !Rounds(e.Text)):
		c.fail(e, "column %s is %s, but %.80s %s", to.Name, sqlparse.TypeName(to.Type), e, ThroughFloat)
		return e, c.errs
	}

	checked := Checked(e, to.Type)
	c.value(checked)
	return checked, c.errs
}

// Checked returns the CHECKED_CAST of e.
func Checked(e *sqlparse.Expr, t columnar.Type) *sqlparse.Expr {
	return &sqlparse.Expr{Pos: e.Pos, Op: sqlparse.CheckedCast, Args: []*sqlparse.Expr{e}, Type: t}
}

// ThroughFloat explains why a float is not assigned to an integer or decimal.
const ThroughFloat = "is DOUBLE, so it would pass through a float and may lose digits; round it with round(x, digits) or a CAST, or declare the column DOUBLE"

// checkedCast converts the values that the conversion does not change, and fails the rows of the
// others. Only the digits beyond a decimal's scale or a float's precision are rounded.
func (c *compiler) checkedCast(e *sqlparse.Expr) value {
	t := e.Type
	v := c.roundedQuotientOr(e.Args[0], t)
	if v.invalid() || t.Kind == 0 {
		return value{}
	}

	to := columnar.Column{Type: t, Cast: columnar.CastExact}
	rounds := func() {
		to.Cast = columnar.CastLossy
		if v.constant == nil {
			c.warnings = append(c.warnings, message.Warnf("expression", "is %s, so its %s values are rounded; add a CAST to accept that", sqlparse.TypeName(t), sqlparse.TypeName(v.Type)))
		}
	}

	switch from := v.Type; {
	case v.untyped && v.isNull(), from.Equal(t):
	case t.Kind == columnar.String && !from.Kind.Nested() && from.Kind != columnar.Binary:
		v = c.stableText(e, e.Args[0], v)
	case from.Kind == columnar.String && isNumber(t):
		v = c.respell(e, c.strict(e, from, []value{v}, rowwise(refuseCode)), t, false)
		if t.Kind == columnar.Decimal {
			rounds()
		}
	case from.Kind == columnar.String && t.Kind != columnar.Binary:
		v = c.respell(e, v, t, false)
	case isFloat(from) && isExact(t):
		v = c.strict(e, from, []value{v}, rowwise(refuseInexact))
	case from.Kind == columnar.Decimal && t.Kind == columnar.Decimal && from.Scale > t.Scale,
		t.Kind == columnar.Float32 && (from.Kind == columnar.Float64 || from.Scale > 0 && from.Precision > 6):
		rounds()
	case from.Scale > 0 && isFloat(t):
		v = c.toFloat(e, v, t)
	case from.Kind.Nested(), from.Kind == columnar.Binary, t.Kind == columnar.Binary:
		c.differs(e, "a conversion from %s to %s has its own rules in DuckDB", sqlparse.TypeName(from), sqlparse.TypeName(t))
	}

	if to.Cast == columnar.CastLossy {
		v = c.roundHalfAway(e, v, t)
	}
	return c.cast(e, v, to, false)
}

// refuseCode copies a text, unless a number would lose its leading zeros.
func refuseCode(r *row) {
	text := bytes.TrimLeft(r.text(0), "+- \t")
	if len(text) > 1 && text[0] == '0' && isDigit(text[1]) {
		r.refuse(r.text(0), "has a leading zero, which a number cannot hold; change the column's type or add a CAST")
	} else {
		r.putPart(r.text(0))
	}
}

// refuseInexact copies a float, unless it has more digits than floats keep of a decimal number.
func refuseInexact(r *row) {
	x := r.float(0)
	digits := 15
	bits := 64
	if r.types[0].Kind == columnar.Float32 {
		digits = 6
		bits = 32
	}

	var buf [32]byte
	text := strconv.AppendFloat(buf[:0], math.Abs(x), 'e', -1, bits)
	if bytes.IndexByte(text, 'e')-len(".") > digits || math.Abs(x) >= math.Pow10(digits) {
		r.refuse(strconv.AppendFloat(nil, x, 'g', -1, bits), "has passed through a float, which cannot hold all its digits; add a CAST to accept that")
	} else {
		r.putFloat(x)
	}
}
