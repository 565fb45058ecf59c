package transform

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Checks is a compiled list of conditions on aggregates of rows. Rows can be added in any order, to any
// number of Partials, which are then merged. The result is the same, even for a sum of floats.
//
// Only Merge may be called concurrently with other methods.
type Checks struct {
	aggregates []*aggregate // of all checks, each once
	checks     []check
}

type check struct {
	text         string
	aggregates   []int // indexes in Checks.aggregates
	usesPrevious bool
	condition    predicate // over one row, which has those aggregates and then the previous count
}

// Partials is the state of each aggregate after some rows. It is nil before the first row.
type Partials []Partial

// CompileChecks compiles checks over the rows of a scope. stored may be nil.
func CompileChecks(texts []string, scope Scope, stored StoredTypes) (*Checks, error) {
	all := &Checks{}
	for _, text := range texts {
		if err := all.compile(text, scope, stored); err != nil {
			return nil, fmt.Errorf("check `%.200s`: %v", text, err)
		}
	}
	return all, nil
}

// compile adds a check and its new aggregates.
func (all *Checks) compile(text string, scope Scope, stored StoredTypes) *sqlparse.Error {
	parsed, err := sqlparse.ParseCheck(text)
	if err != nil {
		return err
	}

	compiled := check{text: text, usesPrevious: parsed.UsesPrevious}
	results := Scope{Vars: scope.Vars, Untyped: map[string]bool{}, Traits: map[string]Trait{}}
	for _, call := range parsed.Aggregates {
		at := slices.IndexFunc(all.aggregates, func(a *aggregate) bool { return a.result.Name == call.String() })
		if at < 0 {
			a, err := compileAggregate(stored.apply(call, scope.Columns), scope)
			if err != nil {
				return err
			}
			at = len(all.aggregates)
			all.aggregates = append(all.aggregates, a)
		}

		result := all.aggregates[at].result
		compiled.aggregates = append(compiled.aggregates, at)
		results.Columns = append(results.Columns, result.Column)
		results.Untyped[result.Name] = result.untyped
		results.Traits[result.Name] = result.trait
	}
	results.Columns = append(results.Columns, columnar.Column{Name: sqlparse.PreviousCount, Type: bigintType})

	c := newCompiler(results)
	compiled.condition = c.predicate(parsed.Condition)
	if len(c.errs) > 0 {
		return c.errs[0]
	}
	all.checks = append(all.checks, compiled)
	return nil
}

// Add returns p with the rows of a batch. If counted is not nil, it has a verdict for each row, and only
// the rows with True count. If an expression fails, the error is a *format.DataError with the batch's row.
func (all *Checks) Add(p Partials, b *columnar.Batch, counted []Verdict) (Partials, error) {
	if b.Rows == 0 {
		return p, nil
	}
	if p == nil {
		p = make(Partials, len(all.aggregates))
	}

	rows := *b // expressions append to Data
	for i, a := range all.aggregates {
		f := &frame{Batch: &rows}
		a.add(&p[i], f, counted)
		if len(f.failed) > 0 {
			failed := slices.MinFunc(f.failed, func(x, y *format.DataError) int { return int(x.Row - y.Row) })
			failed.Reason = advice.Textf("%s, in the check's %s", failed.Reason, a.result.Name)
			return nil, failed
		}
	}
	return p, nil
}

// OfCount returns the Partials of a number of rows. It is valid only if every aggregate is count(*).
func (all *Checks) OfCount(rows int64) Partials {
	return slices.Repeat(Partials{{Count: rows}}, len(all.aggregates))
}

// Merge returns p with the rows of other, which it does not change.
func (all *Checks) Merge(p, other Partials) Partials {
	if p == nil && other != nil {
		p = make(Partials, len(all.aggregates))
	}
	for i := range other {
		all.aggregates[i].merge(&p[i], other[i])
	}
	return p
}

// Fits reports whether Partials that were stored can be those of these checks.
func (all *Checks) Fits(p Partials) bool { return len(p) == len(all.aggregates) }

// CheckResult is the outcome of one check.
type CheckResult struct {
	Check   string
	Passed  bool
	Skipped bool     // it needs the previous count, and there is none
	Problem string   // why the condition is neither true nor false, or ""
	Values  []string // of what it reads, as in "sum(amount) = 12.50"; they may quote a row
}

// Evaluate returns the result of each check. previous is the row count of the job's previous export, or 0
// if there is none.
func (all *Checks) Evaluate(p Partials, previous int64) (results []CheckResult) {
	if p == nil {
		p = make(Partials, len(all.aggregates))
	}
	for _, c := range all.checks {
		results = append(results, all.evaluate(c, p, previous))
	}
	return results
}

func (all *Checks) evaluate(c check, p Partials, previous int64) CheckResult {
	result := CheckResult{Check: c.text, Skipped: c.usesPrevious && previous == 0}
	if result.Skipped {
		return result
	}

	row := &columnar.Batch{Rows: 1}
	for _, i := range c.aggregates {
		a := all.aggregates[i]
		v, fits := a.finish(p[i], row)
		if !fits {
			result.Problem = fmt.Sprintf("%s has more than %d digits", a.result.Name, columnar.MaxPrecision)
			return result
		}
		row.Columns = append(row.Columns, v)
		result.Values = append(result.Values, a.result.Name+" = "+valueText(row, &v, a.result.Type))
	}

	row.Columns = append(row.Columns, columnar.Vector{Valid: []byte{1}, I64: []int64{previous}})
	if c.usesPrevious {
		result.Values = append(result.Values, sqlparse.PreviousCount+" = "+strconv.FormatInt(previous, 10))
	}

	f := &frame{Batch: row}
	verdict := c.condition(f)[0]
	switch {
	case len(f.failed) > 0:
		failed := *f.failed[0]
		failed.Column = ""
		result.Problem = failed.Error()
	case verdict == Null:
		result.Problem = "its result is NULL"
	default:
		result.Passed = verdict == True
	}
	return result
}

// valueText returns the only value of a vector, for a message.
func valueText(b *columnar.Batch, v *columnar.Vector, t columnar.Type) string {
	switch {
	case v.Nulls > 0:
		return "NULL"
	case t.Kind.Spans():
		return fmt.Sprintf("%.80q", b.Bytes(v.Str[0]))
	}

	text, err := v.Append(nil, t, 0)
	if err != nil {
		return "a value that " + err.Error()
	}
	return string(text)
}
