package transform

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// undecided marks a row for which no branch has been chosen.
const undecided = -1

// A chooser evaluates the branches of a conditional, and sets the one that each row takes.
type chooser func(f *frame, branches []value, vectors []*columnar.Vector, chosen []int)

// choose returns the value of the branch that each row takes. order lists the branches in the order in
// which their types are combined.
func (c *compiler) choose(e *sqlparse.Expr, branches, order []value, decide chooser) value {
	if anyInvalid(branches...) {
		return value{}
	}
	t := c.resultType(e, order)
	if t.Kind == 0 {
		return value{}
	}

	result := value{Column: columnar.Column{Type: t}, untyped: typeUnknown(branches)}
	for i, v := range branches {
		result.fallback = cmp.Or(result.fallback, v.fallback)
		if result.untyped && v.trait == Numeral {
			result.trait = Numeral
		}
		branches[i] = c.coerce(e, v, t)
		if branches[i].invalid() {
			return value{}
		}
	}

	var out, all columnar.Vector
	var chosen []int
	var indexes []int32
	vectors := make([]*columnar.Vector, len(branches))
	result.eval = func(f *frame) *columnar.Vector {
		chosen = repeat(chosen, []int{undecided}, f.Rows)
		indexes = resize(indexes, f.Rows)
		decide(f, branches, vectors, chosen)

		// Concatenate the values of all branches, and find each row's value among them.
		all.Reset(t)
		out.Valid = repeat(out.Valid, []byte{0}, f.Rows)
		at := int32(0)
		for i, v := range vectors {
			appendValues(&all, v)
			for row, valid := range v.Valid {
				if chosen[row] == i {
					out.Valid[row] = valid
					indexes[row] = at
				}
				at += int32(valid)
			}
		}

		// A vector stores no value for NULL, so keep only the indexes of the other rows.
		n := 0
		for row, valid := range out.Valid {
			indexes[n] = indexes[row]
			n += int(valid)
		}
		out.Nulls = f.Rows - n
		gatherValues(&out, &all, indexes[:n])
		return &out
	}
	return result
}

func appendValues(dst, src *columnar.Vector) {
	dst.Bool = append(dst.Bool, src.Bool...)
	dst.Str = append(dst.Str, src.Str...)
	dst.F32 = append(dst.F32, src.F32...)
	dst.F64 = append(dst.F64, src.F64...)
	dst.I32 = append(dst.I32, src.I32...)
	dst.I64 = append(dst.I64, src.I64...)
	dst.I128 = append(dst.I128, src.I128...)
}

// resultType returns the type that holds all values, or reports that there is none.
func (c *compiler) resultType(e *sqlparse.Expr, values []value) columnar.Type {
	combined := values[0]
	for _, v := range values[1:] {
		a, b := fitInteger(combined, v).Type, fitInteger(v, combined).Type
		t := commonType(a, b)
		switch {
		case combined.untyped || v.untyped:
			if combined.untyped {
				combined = v
			}
			combined.flexible = false
			continue
		case isInteger(a) && isInteger(b):
			t = integerType(a, b)
		case t.Kind == columnar.Decimal && max(wholeDigits(a), wholeDigits(b)) > wholeDigits(t):
			c.differs(e, "DuckDB rounds %s and %s to fewer digits", sqlparse.TypeName(a), sqlparse.TypeName(b))
		case t.Kind == 0:
			c.fail(e, "cannot mix %.80s and %.80s; add a CAST", sqlparse.TypeName(a), sqlparse.TypeName(b))
			return t
		}
		combined = value{Column: columnar.Column{Type: t}}
	}

	switch {
	case combined.Type.Kind.Nested():
		c.fail(e, "cannot choose between lists or structs; select their fields")
		return columnar.Type{}
	case isExact(combined.Type) && slices.ContainsFunc(values, func(v value) bool { return v.untyped && v.constant == nil }):
		return unknownNumber
	}
	return combined.Type
}

// coerce converts a branch to the type of the result.
func (c *compiler) coerce(e *sqlparse.Expr, v value, t columnar.Type) value {
	switch {
	case v.untyped:
		return c.parse(e, v, t)
	case isFloat(t):
		return c.toFloat(e, v, t)
	case isExact(t) && !v.Type.Equal(t): // quicker than a cast
		power := powersOfTen()[t.Scale-v.Type.Scale]
		return c.mapExact(e, t, v, func(x int128) (int128, bool) { return multiply(x, power) })
	}
	return c.convert(e, v, t)
}

// caseOf compiles CASE. Its arguments are the operand of a simple CASE, then pairs of WHEN and THEN,
// and last the ELSE value.
func (c *compiler) caseOf(e *sqlparse.Expr) value {
	args := e.Args
	scoped := func(p predicate) predicate { return p }
	condition := c.predicate
	if e.Op == sqlparse.SimpleCase {
		var v value
		v, scoped = share(c.value(args[0]))
		args = args[1:]
		condition = func(arg *sqlparse.Expr) predicate { return c.compare(arg, "=", v, c.value(arg)) }
	}

	var conditions []predicate
	var branches []value
	for ; len(args) > 1; args = args[2:] {
		conditions = append(conditions, condition(args[0]))
		branches = append(branches, c.operand(args[1]))
	}

	conditions[0] = scoped(conditions[0])
	return c.branch(e, conditions, branches, c.operand(args[0]))
}

// branch takes for each row the branch of the first true condition. A failure counts only in the rows
// that reach it.
func (c *compiler) branch(e *sqlparse.Expr, conditions []predicate, branches []value, otherwise value) value {
	order := append([]value{otherwise}, branches...)
	return c.choose(e, append(branches, otherwise), order, func(f *frame, branches []value, vectors []*columnar.Vector, chosen []int) {
		for i, branch := range branches {
			var truth []byte
			if i < len(conditions) {
				n := len(f.failed)
				truth = conditions[i](f)
				f.excuse(n, func(row int64) bool { return chosen[row] != undecided })
			}

			for row, taken := range chosen {
				if taken == undecided && (i == len(conditions) || truth[row] == isTrue) {
					chosen[row] = i
				}
			}

			n := len(f.failed)
			vectors[i] = branch.eval(f)
			f.excuse(n, func(row int64) bool { return chosen[row] != i })
		}
	})
}

func ifElse(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.branch(e, []predicate{c.truth(e.Args[0], args[0])}, args[1:2:2], args[2])
}

func nullIf(c *compiler, e *sqlparse.Expr, args []value) value {
	v, scoped := share(args[0])
	return c.branch(e, []predicate{scoped(c.compare(e, "=", v, args[1]))}, []value{null(stringType)}, v)
}

func coalesce(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.choose(e, args, args, func(f *frame, branches []value, vectors []*columnar.Vector, chosen []int) {
		for i, branch := range branches {
			n := len(f.failed)
			vectors[i] = branch.eval(f)
			f.excuse(n, func(row int64) bool { return chosen[row] != undecided })
			for row, valid := range vectors[i].Valid {
				if valid != 0 && chosen[row] == undecided {
					chosen[row] = i
				}
			}
		}
	})
}

// extreme returns the function that takes the greatest (1) or least (-1) argument that is not NULL.
func extreme(sign int) implementation {
	return func(c *compiler, e *sqlparse.Expr, args []value) value {
		var best []cell
		given := slices.Clone(args)
		var order rowOrder
		beats := func(f *frame, row int, x cell) bool {
			n, known := order(f, row, x, best[row])
			if !known { // NULL never wins
				return n > 0
			}
			return n*sign > 0
		}

		result := c.choose(e, args, args, func(f *frame, branches []value, vectors []*columnar.Vector, chosen []int) {
			best = resize(best, f.Rows)
			for i, branch := range branches {
				vectors[i] = branch.eval(f)
				x := cell{vectors[i], f.Batch, 0}
				for row, valid := range x.Valid {
					if valid != 0 && (chosen[row] == undecided || beats(f, row, x)) {
						chosen[row] = i
						best[row] = x
					}
					x.at += int(valid)
				}
			}
		})

		order, _ = c.checkedOrder(result.Type, given...)
		return result
	}
}
