package plan

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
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

	// Replaced is the number of rows that the run replaces, if it must keep at least half as many.
	Replaced int64 `json:"replaced,omitempty"`

	// Implied has those Conditions that the job has not asked for, each with what its failure means.
	Implied map[string]string `json:"implied,omitempty"`

	// Columns is set if the plan copies text records without parsing them. Only the checks then read these
	// columns. Sampled means that types from all rows might differ.
	Columns []runstate.Column `json:"columns,omitempty"`
	Sampled bool              `json:"sampled,omitempty"`

	// StoredTypes is as transform.StoredTypes, for the columns that the conditions read.
	StoredTypes map[string]string `json:"stored_types,omitempty"`
}

// Any reports whether there is a condition.
func (c Checks) Any() bool { return len(c.Conditions) > 0 }

// Implying returns a copy of c with another implied condition.
func (c Checks) Implying(condition, problem string) Checks {
	if !slices.Contains(c.Conditions, condition) {
		c.Conditions = append(slices.Clip(c.Conditions), condition)
	}

	implied := map[string]string{condition: problem}
	maps.Copy(implied, c.Implied)
	c.Implied = implied
	return c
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
	p.SkipsChecks = true
	return p
}

// AggregatesRows reports whether the checks have to see the rows. Otherwise they need only the number of
// rows, which the journal has.
func (p Plan) AggregatesRows() bool {
	readsRows := func(text string) bool {
		check, _ := sqlparse.ParseCheck(text) // compiling it reports the error
		return len(check.RowExprs()) > 0
	}
	return p.Checks.Any() && (p.Changelog() || slices.ContainsFunc(p.Checks.Conditions, readsRows))
}

// MayStoreAggregates reports whether the checks' aggregates may be written to the state. One such as
// min(email) would reveal a value that is otherwise stored only in encrypted form.
func (p Plan) MayStoreAggregates() bool { return !p.Encrypts() && p.Source.PGP == nil }
