package plan

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/runstate"
)

// markInferred sets Inferred on the output columns whose type was inferred from text, so that a new
// table can record it.
func (p Plan) markInferred(output []columnar.Column) {
	isText := p.Source.Format == "csv" || p.Source.Format == "ndjson" || p.Source.Format == "xlsx"
	if _, records := p.Records(); !records || !isText || !p.Infer {
		return
	}
	source, _ := p.Scope() // the caller has the error
	numbers := columnar.Numbers(output)
	for i, names := range lineage.Copies(p.Select, source.Columns) {
		c := source.Columns[i]
		declared := !p.Infers(c.Name) || slices.ContainsFunc(p.Types, func(d runstate.Column) bool { return d.Name == c.Name })
		for _, name := range names {
			if at, ok := numbers[name]; ok {
				output[at].Inferred = !declared && features.HasSpellings(c.Type)
			}
		}
	}
}
