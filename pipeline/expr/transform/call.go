package transform

import (
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// function is one entry of the table from which calls are compiled and their reference is written.
type function struct {
	names      string // its name and aliases
	parameters []parameter
	compile    implementation
	summary    string
	example    string
}

// An implementation compiles a call whose arguments are valid and have the parameters' types.
type implementation func(c *compiler, e *sqlparse.Expr, args []value) value

// parameter is a name for the reference, and how an argument is checked and converted. A name in
// brackets is optional, and one that ends in ... can be repeated.
type parameter struct {
	name   string
	accept func(c *compiler, e, arg *sqlparse.Expr, v value) value
}

func text(name string) parameter { return parameter{name, (*compiler).text} }

func integer(name string) parameter { return parameter{name, (*compiler).integer} }

func moment(name string) parameter { return parameter{name, (*compiler).moment} }

func number(name string) parameter {
	return parameter{name, func(c *compiler, e, arg *sqlparse.Expr, v value) value { return c.number(e, arg, v, value{}) }}
}

func list(name string) parameter { return parameter{name, (*compiler).list} }

func double(name string) parameter {
	return parameter{name, func(c *compiler, e, arg *sqlparse.Expr, v value) value {
		return c.toFloat(e, c.number(e, arg, v, value{Column: columnar.Column{Type: doubleType}}), doubleType)
	}}
}

// interval leaves its argument to the implementation, since an INTERVAL is not a value.
func interval(name string) parameter { return parameter{name: name} }

func anything(name string) parameter {
	return parameter{name, func(_ *compiler, _, _ *sqlparse.Expr, v value) value { return v }}
}

func (c *compiler) text(e, arg *sqlparse.Expr, v value) value {
	if v.invalid() || isText(v.Type) {
		return v
	}
	return c.wrongType(e, arg, v, "VARCHAR")
}

func (c *compiler) integer(e, arg *sqlparse.Expr, v value) value {
	if v.invalid() || v.untyped || isInteger(v.Type) {
		return c.parse(e, v, bigintType)
	}
	return c.wrongType(e, arg, v, "an integer")
}

// constantInteger returns an argument that decides the type of the result.
func (c *compiler) constantInteger(arg *sqlparse.Expr, v value) (int64, bool) {
	v = c.integer(arg, arg, v)
	if !c.isFixed(arg, v) {
		return 0, false
	}
	return v.constant.Columns[0].I64[0], true
}

// isFixed checks that an argument is a constant that is the same in every run.
func (c *compiler) isFixed(arg *sqlparse.Expr, v value) bool {
	if v.invalid() {
		return false
	}

	if v.constant == nil || v.isNull() || len(sqlparse.Variables(arg.String())) > 0 {
		c.fail(arg, "%.80s must be a literal without variables", arg)
		return false
	}
	return true
}

func (f *function) signature() string {
	var names []string
	for _, p := range f.parameters {
		names = append(names, p.name)
	}
	return strings.Fields(f.names)[0] + "(" + strings.Join(names, ", ") + ")"
}

// takes reports whether the function accepts that many arguments.
func (f *function) takes(arguments int) bool {
	required := slices.IndexFunc(f.parameters, func(p parameter) bool { return p.name[0] == '[' })
	if required < 0 {
		required = len(f.parameters)
	}
	return arguments >= required && (arguments <= len(f.parameters) || strings.HasSuffix(f.parameters[len(f.parameters)-1].name, "..."))
}

var functionIndex struct {
	once   sync.Once
	byName map[string]*function
}

func functionsByName() map[string]*function {
	functionIndex.once.Do(func() {
		functionIndex.byName = map[string]*function{}
		for _, group := range functionTable() {
			for _, f := range group.functions {
				for name := range strings.FieldsSeq(f.names) {
					functionIndex.byName[name] = &f
				}
			}
		}
	})
	return functionIndex.byName
}

// lookup returns the function of a call, or reports why there is none.
func (c *compiler) lookup(e *sqlparse.Expr) *function {
	f := functionsByName()[e.Text]
	switch {
	case e.Text == sqlparse.Getenv && !namesVariable(e):
		c.fail(e, sqlparse.GetenvUsage)
	case f != nil && f.takes(len(e.Args)):
		return f
	case f != nil:
		c.fail(e, "%s has the wrong number of arguments; write %s", e.Text, f.signature())
	case sqlparse.IsVolatile(e.Text):
		c.fail(e, "%s() cannot be used: %s", e.Text, sqlparse.VolatileHint)
	case len(c.errs) <= maxUnknown:
		c.fail(e, "unknown function %.80s; the functions are in %s, and others work%s", e.Text, manual.Functions, sqlparse.OnlyInDuckDB)
	}
	return nil
}

// CheckCalls checks the names and the numbers of arguments of the functions in an expression, which may be
// nil. It does not need the columns.
func CheckCalls(e *sqlparse.Expr) []*sqlparse.Error {
	var c compiler
	e.Walk(func(e *sqlparse.Expr) {
		if e.Op == sqlparse.Call {
			c.lookup(e)
		}
	})
	return c.errs
}

func (c *compiler) call(e *sqlparse.Expr) value {
	f := c.lookup(e)
	if f == nil {
		return value{}
	}

	args := make([]value, len(e.Args))
	for i, arg := range e.Args {
		args[i] = null(stringType)
		if accept := f.parameters[min(i, len(f.parameters)-1)].accept; accept != nil {
			args[i] = accept(c, e, arg, c.operand(arg))
		}
	}
	if anyInvalid(args...) {
		return value{}
	}

	// Trimmed text may still stand for a number or time, so it keeps the origin of its argument.
	from := args[0].fallback
	v := f.compile(c, e, args)
	if strings.HasSuffix(e.Text, "trim") {
		v.fallback = from
	}
	return v
}

// perRow returns the implementation of a function of type t that is NULL if any argument is.
func perRow(t columnar.Type, one func(*row)) implementation {
	return func(c *compiler, e *sqlparse.Expr, args []value) value { return c.strict(e, t, args, rowwise(one)) }
}
