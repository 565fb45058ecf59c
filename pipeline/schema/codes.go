package schema

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
)

// checkCodes fails if a table's number column would drop the leading zeros of a code. A column whose type was
// inferred becomes text instead.
func (r *resolution) checkCodes(c columnar.Column) error {
	mayRetype := r.Plan.Evolve && !r.Plan.Extend && !r.declares(c.Name)
	if c.Sample.ZeroPadded == "" || mayRetype {
		return nil
	}

	r.codes = append(r.codes, c)

	output := r.Plan.ExportedName(c.Name)
	for _, t := range r.tables {
		at := t.find(output)
		if at < 0 || !spelling.IsNumber(t.columns[at].Type.Kind) || t.infers(output) {
			continue
		}

		flag := r.Plan.TypeAdvice(format.TypeFlag(c.Name, format.Spacious(t.columns[at].Type)))
		return outcome.SourceFailure(&format.DataError{
			File: r.Plan.Source.Path, Offset: format.Unplaced, Column: c.Name, Value: c.Sample.ZeroPadded, HasFlags: true,
			Reason: advice.Plain("would lose its leading zeros in the table's number column"),
			Advice: advice.Plain("if it is a code, change that column to text; if it is a number, add: " + flag),
		})
	}
	return nil
}

// checkComputedCodes fails if the select list turns a code into text for a table's number column, where the
// server would drop its leading zeros.
func (r *resolution) checkComputedCodes() error {
	if len(r.codes) == 0 || r.Plan.Select == "" {
		return nil
	}

	output, _ := r.Plan.Schema() // validation reports the error
	expressions := lineage.Parse("", r.Plan.Select)
	for _, out := range output.Columns {
		isNumber := func(t *table) bool {
			at := t.find(out.Name)
			return at >= 0 && spelling.IsNumber(t.columns[at].Type.Kind) && t.change(out.Name) == nil
		}
		at := slices.IndexFunc(r.codes, func(c columnar.Column) bool { return expressions.Computes(out.Name, c.Name) })
		if at < 0 || !isText(out.Type) || !slices.ContainsFunc(r.tables, isNumber) {
			continue
		}

		return outcome.SourceFailure(&format.DataError{
			File: r.Plan.Source.Path, Offset: format.Unplaced, Column: r.codes[at].Name, Value: r.codes[at].Sample.ZeroPadded,
			Reason: advice.Textf("would lose its leading zeros in the table's number column %s", out.Name),
			Advice: advice.Plain("if it is a code, change that column to text; if it is a number, cast it in the select list"),
		})
	}
	return nil
}
