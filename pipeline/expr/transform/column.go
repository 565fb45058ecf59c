package transform

import (
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// maxUnknown limits the errors about unknown names.
const maxUnknown = 100

func (c *compiler) column(e *sqlparse.Expr) value {
	i := sqlparse.Lookup(c.names, e.Text)
	switch {
	case i < 0 && len(c.errs) > maxUnknown:
		return value{}
	case i < 0 && sqlparse.IsVolatile(e.Text):
		return c.fail(e, "%s cannot be used: %s", e.Text, sqlparse.VolatileHint)
	case i < 0:
		return c.fail(e, "unknown column %.80q; the columns are %.300s", e.Text, strings.Join(c.names, ", "))
	}

	e.Text = c.names[i]
	c.reads = append(c.reads, i)

	trait := c.Traits[e.Text]
	v := value{
		Column:  c.Columns[i],
		untyped: c.Untyped[e.Text] || trait == Numeral,
		trait:   trait,
		eval:    func(f *frame) *columnar.Vector { return &f.Columns[i] },
	}
	if trait == Fallback {
		v.fallback = fallbackOf(e.Text, e, v.Type)
	}
	return v
}

// field compiles the access to a field of a struct.
func (c *compiler) field(e *sqlparse.Expr) value {
	if arg := e.Args[0]; arg.Op == sqlparse.Column && sqlparse.Lookup(c.names, arg.Text) < 0 {
		return c.fail(e, "unknown table or struct column %.80s; put a column name that contains a dot in double quotes", arg)
	}

	parent := c.value(e.Args[0])
	names := Names(parent.Type.Fields)
	i := sqlparse.Lookup(names, e.Text)
	switch {
	case parent.invalid():
		return parent
	case parent.untyped: // only NULLs have been seen
		v := c.strict(e, stringType, []value{parent}, rowwise(func(r *row) { r.fail("needs a struct, but the column is text; declare its type") }))
		v.untyped = true
		return v
	case parent.Type.Kind != columnar.Struct:
		return c.fail(e, "%.80s is %.80s, which has no fields; declare the column as a struct", e.Args[0], sqlparse.TypeName(parent.Type))
	case i < 0:
		return c.fail(e, "unknown field %.80q; %.80s has %.300s", e.Text, e.Args[0], strings.Join(names, ", "))
	}
	e.Text = names[i]

	var out columnar.Vector
	var valid []byte
	var from *fallback
	if parent.fallback != nil {
		from = fallbackOf(parent.fallback.column, e, parent.Type.Fields[i].Type)
	}

	return value{Column: columnar.Column{Name: e.String(), Type: parent.Type.Fields[i].Type}, fallback: from, eval: func(f *frame) *columnar.Vector {
		structs := parent.eval(f)
		if f.Rows == 0 {
			out = columnar.Vector{}
			out.Reset(parent.Type.Fields[i].Type)
			return &out
		}

		out = structs.Kids[i]
		if structs.Nulls == 0 {
			return &out
		}

		valid = append(valid[:0], structs.Valid...) // the field has a row for each struct that is not NULL
		at := 0
		for row, present := range valid {
			if present != 0 {
				valid[row] = out.Valid[at]
				at++
			}
		}
		out.Valid = valid
		out.Nulls += structs.Nulls
		return &out
	}}
}
