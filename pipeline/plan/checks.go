package plan

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/transform"
	"github.com/clinkctl/clinkctl/runstate"
)

// Checks are the conditions that a table's exported rows must meet before a run commits. They do not
// affect digests.
type Checks struct {
	Conditions []string          `json:"conditions,omitempty"` // SQL on aggregates, as the job has it
	Vars       map[string]string `json:"vars,omitempty"`       // the user-defined variables in them
	Skipped    bool              `json:"skipped,omitempty"`    // --skip-checks has removed the conditions

	// The remaining fields are set when a run begins.

	Previous int64 `json:"previous,omitempty"` // the value of previous_count, or 0 if it has none

	// Columns is set if the plan copies text records without parsing them. Only the checks then read these
	// columns. Sampled means that types from all rows might differ.
	Columns []runstate.Column `json:"columns,omitempty"`
	Sampled bool              `json:"sampled,omitempty"`

	// StoredTypes is as transform.StoredTypes, for the columns that the conditions read.
	StoredTypes map[string]string `json:"stored_types,omitempty"`
}

// Any reports whether there is a condition.
func (c Checks) Any() bool { return len(c.Conditions) > 0 }

func (c Checks) parsed() (all []sqlparse.Check) {
	for _, text := range c.Conditions {
		check, _ := sqlparse.ParseCheck(text) // CompileChecks reports the error
		all = append(all, check)
	}
	return all
}

// UsesPrevious reports whether a condition reads previous_count.
func (c Checks) UsesPrevious() bool {
	return slices.ContainsFunc(c.parsed(), func(check sqlparse.Check) bool { return check.UsesPrevious })
}

// ColumnNames returns the output columns that the conditions read, as they spell them.
func (c Checks) ColumnNames() (names []string) {
	for _, check := range c.parsed() {
		names = append(names, check.Columns()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Reader returns a function that reports whether a condition reads an output column.
func (c Checks) Reader() func(column string) bool {
	names := c.ColumnNames()
	return func(column string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, column) })
	}
}

// SkippingChecks returns a copy of p without the checks of any table, which says that it had some.
func (p Plan) SkippingChecks() Plan {
	skipped := p.Checks.Any()
	p.Rules = slices.Clone(p.Rules)
	for i, rule := range p.Rules {
		p.Rules[i].Checks = Checks{Skipped: rule.Checks.Any()}
		skipped = skipped || rule.Checks.Any()
	}
	p.Checks = Checks{Skipped: skipped}
	return p
}

// AggregatesRows reports whether the checks have to see the rows. Otherwise they need only the number of
// rows, which the journal has.
func (p Plan) AggregatesRows() bool {
	readsRows := func(check sqlparse.Check) bool { return len(check.RowExprs()) > 0 }
	return p.Checks.Any() && (p.Changelog() || slices.ContainsFunc(p.Checks.parsed(), readsRows))
}

// MayStoreAggregates reports whether the checks' aggregates may be written to the state. One such as
// min(email) would reveal a value that is otherwise stored only in encrypted form.
func (p Plan) MayStoreAggregates() bool { return !p.Encrypts() && p.Source.PGP == nil }

// CompileChecks compiles the checks for the plan's output. They can be evaluated only if Vars is set.
func (p Plan) CompileChecks() (*transform.Checks, error) {
	scope, err := p.checkScope()
	if err != nil {
		return nil, err
	}
	scope.Vars = p.CheckVars()

	stored := transform.StoredTypes{}
	for name, text := range p.Checks.StoredTypes {
		stored[name], _ = columnar.ParseType(text) // "" yields the Kind 0 of a number without a limit
	}
	return transform.CompileChecks(p.Checks.Conditions, scope, stored)
}

// CheckVars returns the values of the variables that the checks use, or nil if Vars is not set.
func (p Plan) CheckVars() map[string]string {
	if p.Vars == nil {
		return nil
	}

	known := maps.Clone(p.Vars)
	maps.Copy(known, p.Checks.Vars)
	used := map[string]string{}
	for _, text := range p.Checks.Conditions {
		for _, name := range sqlparse.Variables(text) {
			used[name] = cmp.Or(known[name], template.KeyValue(name, known[VarKey]), RunVariable(name, runstate.Token(known[VarRun])))
		}
	}
	return used
}

// UndecodedCheckColumns returns the columns that are parsed only for the checks, because the plan copies
// text records or row groups as they are.
func (p Plan) UndecodedCheckColumns() []runstate.Column {
	if !p.Copied {
		return p.Checks.Columns
	}
	isChecked := p.Checks.Reader()
	return slices.DeleteFunc(slices.Clone(p.Columns), func(c runstate.Column) bool { return !isChecked(c.Name) })
}

// checkScope describes the rows that the checks see.
func (p Plan) checkScope() (transform.Scope, error) {
	if undecoded := p.UndecodedCheckColumns(); len(undecoded) > 0 {
		return Plan{Columns: undecoded}.Scope()
	}
	if len(p.Columns) == 0 {
		// The source is empty, or the checks read no column. Any name stands for a column without values.
		var unseen []runstate.Column
		for _, name := range p.Checks.ColumnNames() {
			unseen = append(unseen, runstate.Column{Name: name, Type: columnar.String.String(), Unseen: true})
		}
		return Plan{Columns: unseen}.Scope()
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
