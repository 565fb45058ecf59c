package schema

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// warnAboutReaders finds what the readers of the output will get wrong.
func (r *resolution) warnAboutReaders(ctx context.Context) {
	numbers := r.textNumbers()
	r.markNumbers(numbers)
	r.findNumberRisks(ctx, numbers)
	r.warnAboutUnreadableTypes(ctx)
}

// warnAboutUnreadableTypes logs the new columns whose types would make a table unreadable for some engine.
func (r *resolution) warnAboutUnreadableTypes(ctx context.Context) {
	for _, s := range r.Plan.RowSinks() {
		backend, _ := r.Catalog.Backend(s.To) // opening the sink reports the error
		advisor, ok := backend.Tables.(features.ReaderAdvisor)
		if !ok {
			continue
		}

		schema, err := r.Plan.Schema()
		if err != nil {
			return // an invalid select list is reported elsewhere
		}

		at := r.Sinks.Localize(s.Place())
		for _, c := range schema.Columns {
			reader, instead := advisor.Unreadable(ctx, at, c, r.Plan.AddColumns)
			if reader == "" {
				continue
			}
			message.Warnf("unreadable_type", "%s cannot read the table once it has the new column %s of type %s; if you use %[1]s, %[4]s (if this run creates the column, drop it or the table first)",
				reader, c.Name, c.Type, r.retypeAdvice(s, c.Name, instead)).
				Log(r.Log, "destination", s.To)
		}
	}
}

// retypeAdvice says how to give an output column another type.
func (r *resolution) retypeAdvice(s plan.Sink, output string, to columnar.Type) string {
	name := output
	if p := r.Plan; p.Select != "" {
		source, _ := p.Scope() // the plan has a schema
		at := slices.IndexFunc(p.Forwarded(source.Columns), func(outputs []string) bool { return slices.Contains(outputs, output) })
		if at < 0 {
			return "cast it to " + to.String() + " in the select list"
		}
		name = source.Columns[at].Name
	}

	if s.Under != "" { // the flag would apply to every table
		return fmt.Sprintf("declare %s as %s in the types of the table's entry", name, to)
	}
	return "add " + r.redeclare(name, to)
}
