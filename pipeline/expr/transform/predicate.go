package transform

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// SQL's truth values, ordered so that AND is min and OR is max.
const (
	isFalse byte = iota
	isUnknown
	isTrue
)

// predicate returns a truth value per row. The caller may modify the result until the next call.
type predicate func(*frame) []byte

func truthOf(b bool) byte {
	if b {
		return isTrue
	}
	return isFalse
}

// predicate compiles a condition. The result is unusable if it reports an error.
func (c *compiler) predicate(e *sqlparse.Expr) predicate {
	switch e.Op {
	case sqlparse.And, sqlparse.Or:
		var terms []predicate
		for _, arg := range e.Args {
			terms = append(terms, c.predicate(arg))
		}
		return combine(e.Op, terms...)
	case sqlparse.Not:
		return negate(c.predicate(e.Args[0]))
	}

	// In a partial row, a NULL may stand for any value, so a condition that reads one is unknown.
	first := len(c.reads)
	p := c.condition(e)
	reads := c.reads[first:]
	return func(f *frame) []byte {
		out := p(f)
		for i := 0; f.partial && i < len(reads); i++ {
			for row, valid := range f.Columns[reads[i]].Valid {
				if valid == 0 {
					out[row] = isUnknown
				}
			}
		}
		return out
	}
}

// condition is predicate for anything but AND, OR and NOT.
func (c *compiler) condition(e *sqlparse.Expr) predicate {
	switch e.Op {
	case sqlparse.IsNull:
		return isNull(c.value(e.Args[0]))
	case sqlparse.IsTrue, sqlparse.IsFalse:
		return is(c.predicate(e.Args[0]), truthOf(e.Op == sqlparse.IsTrue))
	case sqlparse.Distinct:
		a, scopeA := share(c.value(e.Args[0]))
		b, scopeB := share(c.value(e.Args[1]))
		same := combine(sqlparse.Or, is(c.compare(e, "=", a, b), isTrue), combine(sqlparse.And, isNull(a), isNull(b)))
		return scopeA(scopeB(negate(same)))
	case sqlparse.Between:
		v, scoped := share(c.value(e.Args[0]))
		return scoped(combine(sqlparse.And, c.compare(e.Args[1], ">=", v, c.value(e.Args[1])), c.compare(e.Args[2], "<=", v, c.value(e.Args[2]))))
	case sqlparse.In:
		return c.in(e)
	case sqlparse.Like, sqlparse.ILike:
		return c.like(e)
	}
	if _, ok := outcomes[e.Op]; ok {
		return c.compare(e, e.Op, c.value(e.Args[0]), c.value(e.Args[1]))
	}
	return c.truth(e, c.value(e))
}

// truth makes a condition of the value of e.
func (c *compiler) truth(e *sqlparse.Expr, v value) predicate {
	if v.untyped {
		v = c.parse(e, v, boolType)
	} else if !v.invalid() && v.Type.Kind != columnar.Bool {
		c.fail(e, "%.80s is %s, but a condition must be BOOLEAN; compare it with a value", e, sqlparse.TypeName(v.Type))
	}
	return test(v, func(_ *frame, v *columnar.Vector, out []byte) {
		for i, b := range v.Bool {
			out[i] = truthOf(b)
		}
	})
}

// share makes v evaluate only once within the predicate that is passed to scoped. Otherwise nested
// IN and BETWEEN would take exponential time.
func share(v value) (_ value, scoped func(predicate) predicate) {
	if v.constant != nil {
		return v, func(p predicate) predicate { return p }
	}
	var result *columnar.Vector
	eval := v.eval
	v.eval = func(*frame) *columnar.Vector { return result }
	return v, func(p predicate) predicate {
		return func(f *frame) []byte {
			result = eval(f)
			return p(f)
		}
	}
}

// combine joins terms with AND or OR. A failure counts only in rows that the earlier terms left
// undecided, as if evaluation had stopped there.
func combine(op sqlparse.Op, terms ...predicate) predicate {
	decided := truthOf(op == sqlparse.Or)
	return func(f *frame) []byte {
		out := terms[0](f)
		for _, term := range terms[1:] {
			n := len(f.failed)
			next := term(f)
			f.excuse(n, func(row int64) bool { return out[row] == decided })
			if decided == isTrue {
				for i, t := range next {
					out[i] = byte(max(int(out[i]), int(t))) // int, for a conditional move
				}
				continue
			}
			for i, t := range next {
				out[i] = byte(min(int(out[i]), int(t)))
			}
		}
		return out
	}
}

func negate(p predicate) predicate {
	return func(f *frame) []byte {
		out := p(f)
		for i, t := range out {
			out[i] = isTrue - t
		}
		return out
	}
}

// is returns a predicate that is true where p has the given truth value, and otherwise false.
func is(p predicate, want byte) predicate {
	return func(f *frame) []byte {
		out := p(f)
		for i, t := range out {
			out[i] = truthOf(t == want)
		}
		return out
	}
}

func isNull(v value) predicate {
	var out []byte
	return func(f *frame) []byte {
		out = resize(out, f.Rows)
		for i, valid := range v.eval(f).Valid {
			out[i] = (1 - valid) * isTrue
		}
		return out
	}
}

// test returns a predicate that is unknown where v is NULL. kernel tests the other values.
func test(v value, kernel func(f *frame, v *columnar.Vector, out []byte)) predicate {
	var out []byte
	return func(f *frame) []byte {
		vector := v.eval(f)
		out = resize(out, f.Rows)
		n := f.Rows - vector.Nulls
		kernel(f, vector, out[:n])
		for row := f.Rows - 1; row >= n; row-- { // spread the results over the rows
			if vector.Valid[row] == 0 {
				out[row] = isUnknown
			} else {
				n--
				out[row] = out[n]
			}
		}
		return out
	}
}

// testPairs is test for two operands. kernel receives the indexes of their values.
func testPairs(a, b value, kernel func(f *frame, row int, x, y cell) byte) predicate {
	var out []byte
	return func(f *frame) []byte {
		x, y := cell{a.eval(f), f.Batch, 0}, cell{b.eval(f), f.Batch, 0}
		out = resize(out, f.Rows)
		for row := range out {
			out[row] = isUnknown
			if x.Valid[row]&y.Valid[row] != 0 {
				out[row] = kernel(f, row, x, y)
			}
			x.at += int(x.Valid[row])
			y.at += int(y.Valid[row])
		}
		return out
	}
}

func boolValue(p predicate) value {
	var v columnar.Vector
	return value{Column: columnar.Column{Type: boolType}, eval: func(f *frame) *columnar.Vector {
		v.Reset(boolType)
		for _, t := range p(f) {
			if t == isUnknown {
				v.Null()
			} else {
				v.Valid = append(v.Valid, 1)
				v.Bool = append(v.Bool, t == isTrue)
			}
		}
		return &v
	}}
}
