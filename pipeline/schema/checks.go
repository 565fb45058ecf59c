package schema

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
)

// resolveChecks refuses a check that does not fit the resolved columns.
func (r *resolution) resolveChecks(ctx context.Context) (err error) {
	p := &r.Plan
	if !p.Checks.Any() {
		return nil
	}

	isPassthrough := !p.Infer && len(p.Columns) == 0
	switch {
	case len(rowchecks.ColumnNames(p.Checks)) == 0:
	case isPassthrough:
		err = r.inferCheckColumns(ctx)
	case !p.Transforms(): // otherwise the traits are known
		err = r.findTraits(ctx)
	}
	if err != nil {
		return err
	}

	r.findStoredTypes()
	return validateChecks(*p)
}

// findStoredTypes finds the checked columns of a text source that are left for a table's server to parse.
// The checks read them in the table's types, and the run still passes on their text.
func (r *resolution) findStoredTypes() {
	p := &r.Plan
	if !r.rules.text || p.Select != "" || len(r.tables) == 0 {
		return
	}

	isChecked := rowchecks.Reader(p.Checks)
	stored := map[string]string{}
	for _, c := range p.Columns {
		read, err := plan.ParseColumn(c)
		if err != nil || !isText(read.Type) || !isChecked(c.Name) || r.declares(c.Name) {
			continue
		}

		t, isNumeral := r.tables[0].storedType(c.Name)
		switch {
		case isNumeral:
			stored[c.Name] = ""
		case t.Kind != 0 && !t.Kind.Nested() && t.Kind != columnar.JSON && t.Kind != columnar.Binary:
			stored[c.Name] = t.String()
		}
	}
	p.Checks.StoredTypes = stored
}

// storedType returns the type that a column will have once the table is altered. Its Kind is 0 if that is
// unknown. isNumeral means that it is a number which no decimal type holds.
func (t *table) storedType(name string) (_ columnar.Type, isNumeral bool) {
	if change := t.change(name); change != nil {
		return change.Type, change.Type.Precision > columnar.MaxPrecision
	}
	at := t.find(name)
	if at < 0 {
		return columnar.Type{}, false
	}

	own := t.columns[at]
	isNumber := transform.TraitOf(columnar.Native{Type: own.Declared}) == transform.Numeral
	fitsDecimal := own.Type.Kind == columnar.Decimal && own.Type.Precision <= columnar.MaxPrecision && own.Declared != "numeric"
	return own.Type, isNumber && !fitsDecimal
}

func validateChecks(p plan.Plan) error {
	p.Copied = false // so that an error lists all columns
	if _, err := p.Schema(); err != nil {
		return nil // the select list is invalid, which is reported as such
	}
	if _, err := rowchecks.Compile(p); err != nil {
		return outcome.Fail(outcome.Usage, nil, err).Because(cause.InvalidCheck)
	}
	return nil
}

// inferCheckColumns finds the types of the columns that the checks of a passthrough job read. The job
// goes on copying its records as they are.
func (r *resolution) inferCheckColumns(ctx context.Context) (err error) {
	p, src := r.Plan, r.Source
	canInferAll := p.Source.Traits().Rereadable
	if canInferAll && r.Sampling == InferAll {
		p.Resolved.InferredFromAll = true
		src, err = r.Bind(ctx, p, src)
		if err != nil {
			return err
		}
	}

	found, err := src.Infer(ctx)
	if err != nil {
		return outcome.SourceFailure(err)
	}

	// Validation comes before the other columns are removed, so that its error can list them.
	checks := &r.Plan.Checks
	checks.Columns = evolution{text: true, fixedSchema: true}.fresh(found...)
	if err := validateChecks(r.Plan); err != nil {
		return err
	}

	isBeyondSample := func(c columnar.Column) bool { return c.Sample != nil && c.Sample.Rows >= p.SampleLimit() }
	checks.Sampled = canInferAll && slices.ContainsFunc(found, isBeyondSample)

	// Without a header, the columns are matched by position. Those that no check reads stay, as text.
	header, err := decode.Bool(p.Source.EffectiveOptions()["header"])
	byPosition := err == nil && !header
	all, isChecked := checks.Columns, rowchecks.Reader(*checks)
	checks.Columns = nil
	for _, c := range all {
		if !isChecked(c.Name) {
			if !byPosition {
				continue
			}
			c.Type = columnar.String.String()
		}
		checks.Columns = append(checks.Columns, c)
	}
	return nil
}
