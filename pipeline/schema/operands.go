package schema

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/runstate"
)

// widenProducts gives 38 digits to the products of inferred decimals. With 18, their spare scale would
// leave too few digits before the point. A job that has exported narrower products keeps them.
func (r *resolution) widenProducts(ctx context.Context) {
	wide := r.Plan
	wide.Resolved.WideFactors = nil
	for _, c := range wide.Columns {
		inferred := r.rules.text && !r.declares(c.Name)
		if inferred && strings.Contains(c.Type, "decimal(") && lineage.Parse(wide.Where, wide.Select).Multiplies(c.Name) {
			wide.Resolved.WideFactors = append(wide.Resolved.WideFactors, c.Name)
		}
	}
	if wide.Resolved.WideFactors == nil {
		return
	}

	if _, err := wide.Program(); err != nil { // a remainder may need more digits than are left
		return
	}

	widened := wide.OutputColumns()
	for _, c := range r.Plan.OutputColumns() {
		if !slices.Contains(widened, c) && r.exportedNarrow(ctx, c) {
			return
		}
	}

	r.Plan = wide
}

// exportedNarrow reports whether the previous export has an output column as a decimal of fewer than 38
// digits. Without one, it reports whether a table has just that column's type.
func (r *resolution) exportedNarrow(ctx context.Context, c runstate.Column) bool {
	isNarrow := func(t string) bool { return strings.HasPrefix(t, "decimal(") && !strings.HasPrefix(t, "decimal(38,") }

	var exported []runstate.Column
	if r.earlierPlan != nil {
		exported = r.earlierPlan.OutputColumns()
	} else if x := r.previous.closest(ctx); x != nil {
		exported = x.Manifest.Columns
	}

	if at := slices.IndexFunc(exported, named(c.Name)); at >= 0 {
		return isNarrow(exported[at].Type)
	}
	return slices.ContainsFunc(r.tables, func(t *table) bool {
		at := t.find(c.Name)
		return at >= 0 && t.columns[at].Type.String() == c.Type
	})
}

// readCastsAsText accepts the refused columns that the job only casts, by reading them as text. The
// output's types do not depend on theirs.
func (r *resolution) readCastsAsText(c *comparison) {
	for _, d := range c.refused.Incompatible {
		if r.rules.text && d.reason == "" && r.castsAlikeFromText(d.Column, d.known.Type) {
			c.next[slices.IndexFunc(c.next, named(d.Column))].Type = columnar.String.String()
			c.asText = append(c.asText, d.Column)
		}
	}

	accepted := func(d Difference) bool { return slices.Contains(c.asText, d.Column) }
	c.refused.Incompatible = slices.DeleteFunc(c.refused.Incompatible, accepted)
	c.diff.Incompatible = slices.DeleteFunc(c.diff.Incompatible, accepted)
	c.diff.Widened = slices.DeleteFunc(c.diff.Widened, accepted)
}

// castsAlikeFromText reports whether the job only casts a column, and gets the same results from the text
// of its values. A decimal's text has the inferred scale, and a cast reads no decimal commas or month names.
func (r *resolution) castsAlikeFromText(column string, was columnar.Type) bool {
	source := r.Plan.Source
	if source.Options["decimal"] == "," || source.Detected.Dialect["decimal"] == "," {
		return false
	}
	return lineage.Parse(r.Plan.Where, r.Plan.Select).OnlyCasts(column, func(to columnar.Type) bool {
		_, exact := fixed(to)
		switch was.Kind {
		case columnar.Int64:
			return exact || to.Kind == columnar.Float64 || to.Kind == columnar.String
		case columnar.Decimal:
			return exact || to.Kind == columnar.Float64
		case columnar.Float64, columnar.Bool:
			return to.Kind == was.Kind
		}
		return was.Kind == columnar.String
	})
}
