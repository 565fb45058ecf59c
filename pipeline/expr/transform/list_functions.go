package transform

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

func isList(t columnar.Type) bool { return t.Kind == columnar.List && !t.Map }

// list checks that the argument arg of e is a list.
func (c *compiler) list(e, arg *sqlparse.Expr, v value) value {
	switch {
	case v.invalid() || isList(v.Type):
		return v
	case v.untyped && v.constant == nil: // only NULLs have been seen
		v = c.strict(e, columnar.ListOf(stringType), []value{v}, rowwise(func(r *row) { r.fail("needs a list, but the column is text; declare its type") }))
		v.untyped = true
		return v
	}
	return c.fail(arg, "%.80s is %.80s, not a list; declare it as one, or use string_split or substr for text, and ->> for JSON", arg, sqlparse.TypeName(v.Type))
}

func length(c *compiler, e *sqlparse.Expr, args []value) value {
	if isList(args[0].Type) {
		return c.strict(e, bigintType, args, rowwise(func(r *row) { r.putInteger(int64(r.args[0].Len[r.at])) }))
	}
	if args[0].Type.Kind == columnar.JSON {
		c.jsonLengths = append(c.jsonLengths, e)
	}
	return c.strict(e, bigintType, []value{c.text(e, e.Args[0], args[0])}, rowwise(func(r *row) { r.putInteger(int64(utf8.RuneCount(r.text(0)))) }))
}

func listExtract(c *compiler, e *sqlparse.Expr, args []value) value {
	element := args[0].Type.Fields[0]
	var wanted []byte
	var chosen selection
	var values columnar.Vector
	v := c.strict(e, element.Type, args, func(r *row) {
		if r.n == 0 {
			return
		}

		// Mark the chosen element of each list, then copy the marked ones.
		elements := &r.args[0].Kids[0]
		start := int64(0)
		wanted = repeat(wanted, []byte{isFalse}, elements.Rows())
		for r.at = 0; r.at < r.n; r.at++ {
			size := int64(r.args[0].Len[r.at])
			i := r.count(1) - 1
			if i < -1 {
				i += size + 1
			}
			if 0 <= i && i < size && elements.Valid[start+i] != 0 {
				wanted[start+i] = isTrue
			} else {
				r.putNull()
			}
			start += size
		}

		chosen.set(wanted)
		values.Reset(element.Type)
		chosen.copy(&values, elements, element)
		result := values
		result.Valid = r.out.Valid
		result.Nulls = r.out.Nulls
		*r.out = result
	})

	v.untyped = args[0].untyped
	return v
}

func listContains(c *compiler, e *sqlparse.Expr, args []value) value {
	element := value{Column: args[0].Type.Fields[0], untyped: args[0].untyped} // only for its type
	_, sought, ok := c.unify(e, element, args[1])
	if !ok {
		return value{}
	}

	to := columnar.Column{Type: columnar.ListOf(sought.Type), Cast: columnar.CastLossy}
	order := ordering(sought.Type)
	contains := c.strict(e, boolType, []value{c.cast(e, args[0], to, false), sought}, func(r *row) {
		next, at := 0, 0 // among all elements, and among those that are not NULL
		for i, size := range r.args[0].Len {
			elements := &r.args[0].Kids[0]
			found := false
			for _, valid := range elements.Valid[next:][:size] {
				if valid != 0 {
					found = found || order(cell{elements, r.Batch, at}, cell{r.args[1], r.Batch, i}) == 0
					at++
				}
			}
			next += int(size)
			r.putBool(found)
		}
	})

	isNeverNull := sought.constant != nil && !sought.isNull()
	if contains.invalid() || isNeverNull {
		return contains
	}

	// An empty list gives false even if the sought value is NULL.
	falseIfEmpty := c.strict(e, boolType, args[:1], rowwise(func(r *row) {
		if r.args[0].Len[r.at] == 0 {
			r.putBool(false)
		} else {
			r.putNull()
		}
	}))
	return coalesce(c, e, []value{contains, falseIfEmpty})
}

func stringSplit(c *compiler, e *sqlparse.Expr, args []value) value {
	whole := args[0]
	whole.constant = nil                                           // a constant cannot hold a list
	separator := coalesce(c, e, []value{args[1], literal("\xff")}) // NULL does not split, and UTF-8 lacks this byte
	return c.strict(e, columnar.ListOf(stringType), []value{whole, separator}, rowwise(func(r *row) {
		parts := &r.out.Kids[0]
		before := parts.Rows()
		offset := r.args[0].Str[r.at].Off
		for part := range bytes.SplitSeq(r.text(0), r.text(1)) {
			parts.AddSpan(columnar.Span{Off: offset, Len: uint32(len(part))})
			offset += uint32(len(part) + len(r.text(1)))
		}
		r.out.Len = append(r.out.Len, uint32(parts.Rows()-before))
	}))
}

func joinList(c *compiler, e *sqlparse.Expr, args []value) value {
	element := args[0].Type.Fields[0].Type
	isJoinable := hasPlainText(element) && !element.Kind.Nested() && element.Kind != columnar.Binary && element.Kind != columnar.Decimal
	if !isJoinable {
		return c.fail(e.Args[0], "%s needs a list of text, integers or dates, but %.80s is %.80s; use to_json", e.Text, e.Args[0], sqlparse.TypeName(args[0].Type))
	}

	texts := c.cast(e, args[0], columnar.Column{Type: columnar.ListOf(stringType), Cast: columnar.CastLossy}, false)
	return c.strict(e, stringType, []value{texts, args[1]}, func(r *row) {
		elements := &r.args[0].Kids[0]
		next, at := 0, 0 // among all elements, and among those that are not NULL
		for r.at = 0; r.at < r.n; r.at++ {
			data := r.Data
			first := at
			size := int(r.args[0].Len[r.at])
			for _, valid := range elements.Valid[next:][:size] {
				if valid == 0 {
					continue
				}
				if at > first {
					data = append(data, r.text(1)...)
				}
				data = append(data, r.Bytes(elements.Str[at])...)
				at++
			}
			next += size

			if size > 0 && at == first {
				r.putNull()
			} else {
				r.putText(data)
			}
		}
	})
}
