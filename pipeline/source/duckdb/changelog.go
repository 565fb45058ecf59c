package duckdb

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// checkRowKinds refuses to upsert the result of a query that ignores the row kind column of its
// input t. That column marks the deletes in a changelog, which would otherwise become upserts.
// checkRowKinds must be called before Split, because inference reopens a command's output.
func checkRowKinds(p plan.Plan, t *table) error {
	if !slices.ContainsFunc(p.Sinks, plan.Sink.Upserts) {
		return nil
	}
	if p.ReadsRowKind() || strings.Contains(strings.ToLower(p.Source.Query), stage.RowKind) {
		return nil
	}

	inferred, _ := t.source.Infer(t.ctx) // the declared columns may be readable even if this fails
	isRowKind := func(c columnar.Column) bool { return c.Name == stage.RowKind }
	if !slices.ContainsFunc(slices.Concat(inferred, t.schema.Columns), isRowKind) {
		return nil
	}

	return stage.Refuse(fmt.Errorf(
		"the query ignores its %s column, so its deletes would become upserts; declare the column, and select it or filter on it",
		stage.RowKind))
}
