package plan

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Mentions reports whether an expression reads a column by its name.
func (p Plan) Mentions(column string) bool {
	all, _ := lineage.Parse(p.Where, p.Select).Uses(column)
	return all > 0
}

// OnlyAsText reports whether the select list assigns a column to VARCHAR, and nothing else reads it.
func (p Plan) OnlyAsText(column string) bool {
	all, asText := lineage.Parse(p.Where, p.Select).Uses(column)
	return all > 0 && all == asText
}

// Comparison is a column that an expression compares with a string literal.
type Comparison struct {
	Column, Literal string
	Ordered         bool // not only for equality
}

// Comparisons returns those of the filter and the select list, with the values of their variables.
func (p Plan) Comparisons() (all []Comparison) {
	visit := func(e *sqlparse.Expr) {
		ordered := slices.Contains([]sqlparse.Op{"<", "<=", ">", ">=", sqlparse.Between}, e.Op)
		column := slices.IndexFunc(e.Args, func(arg *sqlparse.Expr) bool { return arg.Op == sqlparse.Column })
		if column < 0 || !ordered && !slices.Contains([]sqlparse.Op{"=", "<>", sqlparse.In, sqlparse.Distinct}, e.Op) {
			return
		}
		for _, arg := range e.Args {
			if arg.Op == sqlparse.String {
				all = append(all, Comparison{e.Args[column].Text, template.ExpandSQL(arg.Text, func(name string) string { return p.Vars[name] }), ordered})
			}
		}
	}
	for _, root := range lineage.Parse(p.Where, p.Select).Roots {
		root.Walk(visit)
	}
	return all
}

// Warnings describes the values that the select list may change although it does not say so.
func (p Plan) Warnings() []message.Message {
	p.Where, p.Vars = "", nil
	if !strings.Contains(p.Select, "CAST(") {
		return nil
	}
	if program, _ := p.Program(); program != nil { // validation reports the error
		return program.Warnings
	}
	return nil
}
