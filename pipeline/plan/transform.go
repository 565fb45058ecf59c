package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/runstate"
)

// ConnectorDuckDB names the source that runs Source.Query over Plan.Inputs.
const ConnectorDuckDB = "duckdb"

// Input is a table that a SQL job's query reads.
type Input struct {
	Name    string            `json:"name"`
	Source  Source            `json:"source"`
	Columns []runstate.Column `json:"columns"`
	Reach   map[string]any    `json:"-"` // replaces Source.Reach, to stay out of the digest
}

// Transforms reports whether the plan has a filter or a select list.
func (p Plan) Transforms() bool { return p.Where != "" || p.Select != "" }

// Scope returns what the filter and the select list can refer to.
func (p Plan) Scope() (transform.Scope, error) {
	scope := transform.Scope{Vars: p.Vars, Env: p.Env, Untyped: map[string]bool{}, Traits: p.Resolved.Traits, WideFactors: p.Resolved.WideFactors}
	for _, c := range p.Columns {
		column, err := p.parseColumn(c)
		if err != nil {
			return scope, err
		}
		scope.Columns = append(scope.Columns, column)
		if c.Unseen && !c.Guessed() {
			scope.Untyped[c.Name] = true
		}
	}
	return scope, nil
}

// Program compiles the filter and the select list. It returns nil if the plan has no columns, or
// outputs those of its Projection as they are. The program can be applied only if Vars is set.
func (p Plan) Program() (*transform.Program, error) {
	if !p.Transforms() && !p.Source.KeepSpelling || len(p.Columns) == 0 {
		return nil, nil
	}
	x, err := p.Expressions()
	if err != nil {
		return nil, err
	}
	program, errs := transform.Compile(x.Where, x.Items, x.Scope)
	if len(errs) == 0 {
		return program, nil
	}
	_, selectErrs := transform.Compile(nil, x.Items, x.Scope) // these come first
	var all []error
	for i, err := range errs {
		setting := "where"
		if i < len(selectErrs) {
			setting = "select"
		}
		all = append(all, fmt.Errorf("%s: %w", setting, err))
	}
	return nil, errors.Join(all...)
}

// Forwarded returns, for each source column, the names under which the select list outputs it. A column
// that the filter or an expression uses has none.
func (p Plan) Forwarded(columns []columnar.Column) [][]string {
	outputs, names := make([][]string, len(columns)), transform.Names(columns)
	where, _ := sqlparse.ParseExpr(p.Where) // Program reports errors
	items, _ := p.items()
	expressions := []*sqlparse.Expr{where}
	for _, item := range transform.ExpandStars(items, columns) {
		if at := sqlparse.Lookup(names, item.Expr.Text); item.Expr.Op == sqlparse.Column && at >= 0 {
			outputs[at] = append(outputs[at], cmp.Or(item.Name, names[at]))
		} else {
			expressions = append(expressions, item.Expr)
		}
	}
	for _, e := range expressions {
		e.Walk(func(e *sqlparse.Expr) {
			if at := sqlparse.Lookup(names, e.Text); e.Op == sqlparse.Column && at >= 0 {
				outputs[at] = nil
			}
		})
	}
	return outputs
}

// OutputColumns returns the columns that the sinks receive, or nil if the select list is invalid.
func (p Plan) OutputColumns() (columns []runstate.Column) {
	if p.Select == "" || len(p.Columns) == 0 {
		return p.Columns
	}
	p.Resolved.Verbatim = nil
	p.Source.KeepSpelling = false
	if schema, err := p.Schema(); err == nil {
		for _, c := range schema.Columns {
			columns = append(columns, runstate.Column{Name: c.Name, Type: c.Type.String(), Required: c.Required})
		}
	}
	return columns
}

// constantColumn returns a plan that yields only the named output column, if that column has one
// value for the whole run.
func (p Plan) constantColumn(name string) (Plan, bool) {
	one := Plan{Vars: p.Vars, Columns: slices.DeleteFunc(slices.Clone(p.Columns), func(c runstate.Column) bool { return !constantInRun(c) })}
	one.Columns = append(one.Columns, runstate.Column{Type: "string", Value: "-"}) // a plan without columns has no program
	scope, _ := p.Scope()                                                          // an invalid plan has no output columns
	items, _ := p.items()
	i := slices.IndexFunc(p.OutputColumns(), func(c runstate.Column) bool { return c.Name == name })
	if i < 0 {
		return one, false
	}
	items = transform.ExpandStars(items, scope.Columns)[i : i+1]
	constant := true
	items[0].Expr.Walk(func(e *sqlparse.Expr) {
		if e.Op == sqlparse.Call && e.Text == sqlparse.Getenv || isRowLiteral(e) {
			constant = false
		}
		if e.Op == sqlparse.Column {
			constant = constant && constantInRun(p.Columns[sqlparse.Lookup(transform.Names(scope.Columns), e.Text)])
		}
	})
	one.Select = sqlparse.FormatItems(items)
	return one, constant
}

// onlyRow evaluates a plan whose columns are all constant, and returns the type of the first.
func (p Plan) onlyRow(out *columnar.Batch) (t columnar.Type, err error) {
	projection, err := p.Projection()
	if err != nil {
		return t, err
	}
	program, err := p.Program()
	if err != nil {
		return t, err
	}
	var in columnar.Batch
	if err := projection.Apply(&columnar.Batch{Rows: 1}, &in, Position{}); err != nil {
		return t, err
	}
	if failed := program.Apply(&in, out); len(failed) > 0 {
		return t, failed[0]
	}
	return program.Output[0].Type, nil
}

// FilterVariables returns the names of the variables in Where.
func (p Plan) FilterVariables() []string { return sqlparse.Variables(p.filter()) }

// FiltersKeyPeriod reports whether Where may select the rows of the period that the key names.
func (p Plan) FiltersKeyPeriod(key string) bool {
	return sqlparse.SelectsKeyPeriod("FROM t WHERE "+p.filter(), key)
}
