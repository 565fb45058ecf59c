package duckdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/inference"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// guess is a column that is read as text, although its values seem to be of another type.
type guess struct{ column, why string }

// infer sets the columns of a table that declares none, as a job's first run would. It also notes
// the columns whose inferred type could make the query go wrong.
func (t *table) infer() error {
	found, err := t.source.Infer(t.ctx)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return stage.Refuse(errors.New("it is empty, so its columns cannot be inferred; declare them"))
	}

	native, err := t.nativeTypes()
	for i, c := range found {
		trait := transform.TraitOf(native[c.Name])
		switch {
		case c.Sample != nil || c.Type.Kind == 0: // the type comes from sampled values, or is unknown
			t.reviewSample(c)
			c.Type = format.Room(c.Type, true) // leave room for values outside the sample
			if c.Type.Kind == columnar.Decimal {
				t.sampledScales = append(t.sampledScales, c.Name)
			}
		case c.Type.Kind != columnar.String: // the traits below concern only strings
		case trait == transform.Padded:
			t.padded = append(t.padded, i)
		case trait == transform.Numeral:
			t.guesses = append(t.guesses, guess{c.Name, "has numbers that no DECIMAL is sure to hold, so it is read as text"})
		}

		// A column that is text only because of its values may still hold numbers or times.
		fromValues := c.Sample != nil || trait == transform.Fallback
		if fromValues && c.Type.Kind == columnar.String && transform.MayBeFallback(c) {
			t.fallbacks = append(t.fallbacks, c)
		}

		t.plan.Columns = append(t.plan.Columns, runstate.Column{Name: c.Name, Type: c.Type.String()})
	}
	return err
}

// nativeTypes returns the types that the columns have in their database, if the table is in one.
func (t *table) nativeTypes() (map[string]columnar.Native, error) {
	db, ok := t.source.(interface {
		NativeTypes(context.Context) (map[string]columnar.Native, error)
	})
	if !ok {
		return nil, nil
	}
	return db.NativeTypes(t.ctx)
}

// review returns warnings about the table's columns, and about how a query uses them.
func (t *table) review(name, query string) (checks []stage.Check, err error) {
	warn := func(detail, fix string) {
		checks = append(checks, stage.Check{Name: "columns", Detail: advice.Textf("table %s: %s", name, detail), Fix: advice.Plain(fix), Warning: true})
	}
	for _, w := range t.warnings {
		warn(w.String(), "to choose the types, declare its columns")
	}

	q, _ := sqlparse.ParseQuery(query) // the query was validated with the job
	for _, column := range t.sampledScales {
		if q.MakesText() && q.Names(column) {
			warn("column "+column+" has as many decimal places as were inferred, so its text can change between runs",
				"to fix them, declare the table's columns")
		}
	}

	// Only declared CHAR columns keep their padding; unpad trims the inferred ones.
	if t.plan.Infer {
		return checks, nil
	}
	native, err := t.nativeTypes()
	for _, c := range t.plan.Columns {
		if transform.TraitOf(native[c.Name]) == transform.Padded && c.Type == columnar.String.String() && q.Compares(c.Name) {
			warn("column "+c.Name+" is padded with spaces, which DuckDB compares", "write rtrim("+c.Name+")")
		}
	}
	return checks, err
}

// reviewSample records the warning from a column's sample, if any. It also records a guess if the
// column is read as text because its sampled values were missing or caused a warning.
func (t *table) reviewSample(c columnar.Column) {
	if c.Sample == nil {
		return
	}

	// Leave out the example value, because the query may mask the column.
	warning := inference.Masked(c.Sample).Text.String()
	switch {
	case c.Type.Kind == 0 && c.Sample.Rows >= t.plan.SampleLimit():
		t.guesses = append(t.guesses, guess{c.Name, "has no values in the sample, so it is read as text"})
	case warning != "" && c.Type.Kind == columnar.String:
		t.guesses = append(t.guesses, guess{c.Name, warning})
	}

	if warning != "" {
		t.warnings = append(t.warnings, message.Warnf("inferred_type", "column %s %s", c.Name, warning))
	}
}

// checkGuesses fails if the query names a column whose type is a guess, since DuckDB would compare
// and sort it as text.
func checkGuesses(p plan.Plan, t *table) error {
	q, _ := sqlparse.ParseQuery(p.Source.Query) // the query was validated with the job
	var problems []string
	for _, g := range t.guesses {
		if q.Names(g.column) {
			problems = append(problems, "column "+g.column+" "+g.why)
		}
	}

	if problems == nil {
		return nil
	}
	return stage.Refuse(fmt.Errorf(
		"%s; the query may compare or sort it wrongly, so declare the table's columns, with VARCHAR for text",
		strings.Join(problems, "; ")))
}

// unpad removes the padding of a database's CHAR columns, which DuckDB would compare.
func (t *table) unpad(b *columnar.Batch) {
	for _, i := range t.padded {
		for at, span := range b.Columns[i].Str {
			b.Columns[i].Str[at].Len = uint32(len(bytes.TrimRight(b.Bytes(span), " ")))
		}
	}
}
