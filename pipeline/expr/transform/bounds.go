package transform

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Exclusion returns a function that reports whether a filter drops every row within some bounds. Those are
// two rows, with each column's lower and upper bound, or NULL if they are unknown.
//
// It returns nil unless the filter only tests columns against constants. Anything else may fail for a
// row, and skipping that row would hide the failure.
func Exclusion(where *sqlparse.Expr, scope Scope) func(bounds *columnar.Batch) bool {
	c := boundsCompiler{compiler: newCompiler(scope)}
	test := c.test(where)
	if c.mayFail || len(c.errs) > 0 {
		return nil
	}
	return func(bounds *columnar.Batch) bool { return !test(bounds).mayHold }
}

// possible says which truth values a condition can have for the rows within some bounds. NULL is always
// possible.
type possible struct{ mayHold, mayNotHold bool }

type boundsTest func(bounds *columnar.Batch) possible

// either is the test for a condition about which the bounds say nothing.
func either(*columnar.Batch) possible { return possible{true, true} }

func (t boundsTest) negated(bounds *columnar.Batch) possible {
	p := t(bounds)
	return possible{p.mayNotHold, p.mayHold}
}

// allOf is AND. OR is expressed with it and negated.
func allOf(terms ...boundsTest) boundsTest {
	return func(bounds *columnar.Batch) possible {
		all := possible{mayHold: true}
		for _, term := range terms {
			p := term(bounds)
			all = possible{all.mayHold && p.mayHold, all.mayNotHold || p.mayNotHold}
		}
		return all
	}
}

type boundsCompiler struct {
	*compiler
	mayFail bool
}

// test compiles a condition into a test of bounds. It sets mayFail if evaluating the condition could
// fail for some row.
func (c *boundsCompiler) test(e *sqlparse.Expr) boundsTest {
	var terms []boundsTest
	switch e.Op {
	case sqlparse.And:
		for _, arg := range e.Args {
			terms = append(terms, c.test(arg))
		}
		return allOf(terms...)
	case sqlparse.Or:
		for _, arg := range e.Args {
			terms = append(terms, c.test(arg).negated)
		}
		return allOf(terms...).negated
	case sqlparse.In:
		for _, arg := range e.Args[1:] {
			terms = append(terms, c.comparison(outcomes["<>"], e.Args[0], arg))
		}
		return allOf(terms...).negated
	case sqlparse.Not:
		return c.test(e.Args[0]).negated
	case sqlparse.Between:
		return allOf(c.comparison(outcomes[">="], e.Args[0], e.Args[1]), c.comparison(outcomes["<="], e.Args[0], e.Args[2]))
	case sqlparse.Column:
		c.plainColumn(e)
	case sqlparse.IsNull, sqlparse.IsTrue, sqlparse.IsFalse:
		c.plainColumn(e.Args[0])
	case sqlparse.Like, sqlparse.ILike:
		c.plainColumn(e.Args[0])
		c.mayFail = c.mayFail || e.Args[1].Op != sqlparse.String
	default:
		if outcome, ok := outcomes[e.Op]; ok {
			return c.comparison(outcome, e.Args[0], e.Args[1])
		}
		c.mayFail = true
	}
	return either
}

// plainColumn compiles an operand that must be a column whose values mean what its type says.
func (c *boundsCompiler) plainColumn(e *sqlparse.Expr) value {
	v := c.value(e)
	c.mayFail = c.mayFail || e.Op != sqlparse.Column || v.untyped || v.trait != ""
	return v
}

// comparison compiles a test with the given outcomes for less, equal and greater.
func (c *boundsCompiler) comparison(outcome [3]byte, left, right *sqlparse.Expr) boundsTest {
	if left.Op != sqlparse.Column {
		left, right = right, left
		outcome[0], outcome[2] = outcome[2], outcome[0]
	}
	column := c.plainColumn(left)
	operand := c.listElement(right, column)
	isComparable := operand.isKnownConstant() && operand.Type.Equal(column.Type)
	if c.mayFail || !isComparable {
		c.mayFail = true
		return either
	}

	order := ordering(column.Type)
	at := sqlparse.Lookup(c.names, left.Text)
	return func(bounds *columnar.Batch) (p possible) {
		v := &bounds.Columns[at]
		if v.Nulls > 0 {
			return either(bounds)
		}

		// Every outcome between those of the lower and the upper bound is possible.
		low, high := cell{v, bounds, 0}, cell{v, bounds, 1}
		for _, truth := range outcome[order(low, operand.cell())+1 : order(high, operand.cell())+2] {
			p = possible{p.mayHold || truth == isTrue, p.mayNotHold || truth == isFalse}
		}
		return p
	}
}
