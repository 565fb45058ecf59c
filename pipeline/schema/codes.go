package schema

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// checkCodes fails if a table's number column would drop the leading zeros of a code. A column whose type was
// inferred becomes text instead.
func (r *resolution) checkCodes(c columnar.Column) error {
	mayRetype := r.Plan.Evolve && !r.Plan.Extend && !r.declares(c.Name)
	if c.Sample.ZeroPadded == "" || mayRetype {
		return nil
	}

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
