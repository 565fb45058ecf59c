// Package rowchecks binds a plan's checks to the rows that it exports: it finds the columns and variables
// that they read, and compiles them.
package rowchecks

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Compile compiles the checks for the plan's output. They can be evaluated only if p.Vars is set.
func Compile(p plan.Plan) (*transform.Checks, error) {
	scope, err := scopeOf(p)
	if err != nil {
		return nil, err
	}
	scope.Vars = Vars(p)

	stored := transform.StoredTypes{}
	for name, text := range p.Checks.StoredTypes {
		stored[name], _ = columnar.ParseType(text) // "" yields the Kind 0 of a number without a limit
	}
	return transform.CompileChecks(p.Checks.Conditions, scope, stored)
}

// Vars returns the values of the variables that the checks use, or nil if p.Vars is not set.
func Vars(p plan.Plan) map[string]string {
	if p.Vars == nil {
		return nil
	}

	known := maps.Clone(p.Vars)
	maps.Copy(known, p.Checks.Vars)
	used := map[string]string{}
	for _, text := range p.Checks.Conditions {
		for _, name := range sqlparse.Variables(text) {
			used[name] = cmp.Or(known[name], template.KeyValue(name, known[plan.VarKey]), plan.RunVariable(name, runstate.Token(known[plan.VarRun])))
		}
	}
	return used
}

// UndecodedColumns returns the columns that are parsed only for the checks, because the plan copies
// text records or row groups as they are.
func UndecodedColumns(p plan.Plan) []runstate.Column {
	if !p.Copied {
		return p.Checks.Columns
	}
	isChecked := Reader(p.Checks)
	return slices.DeleteFunc(slices.Clone(p.Columns), func(c runstate.Column) bool { return !isChecked(c.Name) })
}

// scopeOf describes the rows that the checks see.
func scopeOf(p plan.Plan) (transform.Scope, error) {
	if undecoded := UndecodedColumns(p); len(undecoded) > 0 {
		return plan.Plan{Columns: undecoded}.Scope()
	}
	if len(p.Columns) == 0 {
		// The source is empty, or the checks read no column. Any name stands for a column without values.
		var unseen []runstate.Column
		for _, name := range ColumnNames(p.Checks) {
			unseen = append(unseen, runstate.Column{Name: name, Type: columnar.String.String(), Unseen: true})
		}
		return plan.Plan{Columns: unseen}.Scope()
	}

	p.Copied = false
	input, err := p.Scope()
	if err != nil {
		return input, err
	}
	output, err := p.Schema()
	if err != nil {
		return input, err
	}

	// A column that is exported unchanged is compared as in a filter.
	scope := transform.Scope{Columns: slices.Clone(output.Columns), Untyped: map[string]bool{}, Traits: map[string]transform.Trait{}}
	for i, names := range lineage.Copies(p.Select, input.Columns) {
		source := input.Columns[i].Name
		for _, name := range names {
			scope.Untyped[name] = input.Untyped[source]
			if trait := input.Traits[source]; trait != transform.Fallback {
				scope.Traits[name] = trait
			}
		}
	}

	// With keep_spelling, a number or time is exported as its text.
	for i, c := range scope.Columns {
		if c.Type.Spells != 0 {
			scope.Columns[i].Type = columnar.Type{Kind: columnar.String}
			scope.Untyped[c.Name] = true
		}
	}
	return scope, nil
}

func parsed(c plan.Checks) (all []sqlparse.Check) {
	for _, text := range c.Conditions {
		check, _ := sqlparse.ParseCheck(text) // Compile reports the error
		all = append(all, check)
	}
	return all
}

// UsesPrevious reports whether a condition reads previous_count.
func UsesPrevious(c plan.Checks) bool {
	return slices.ContainsFunc(parsed(c), func(check sqlparse.Check) bool { return check.UsesPrevious })
}

// ColumnNames returns the output columns that the conditions read, as they spell them.
func ColumnNames(c plan.Checks) (names []string) {
	for _, check := range parsed(c) {
		names = append(names, check.Columns()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Reader returns a function that reports whether a condition reads an output column.
func Reader(c plan.Checks) func(column string) bool {
	names := ColumnNames(c)
	return func(column string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, column) })
	}
}

// LimitsCount reports whether a condition depends on the number of rows.
func LimitsCount(c plan.Checks) bool {
	countsAll := func(a sqlparse.Aggregate) bool { return a.Argument == nil && a.Filter == nil }
	return slices.ContainsFunc(parsed(c), func(check sqlparse.Check) bool {
		return check.UsesPrevious || slices.ContainsFunc(check.Aggregates, countsAll)
	})
}
