package job

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// inserts binds the INSERT statements: their common query, and a sink for each.
func (b *binder) inserts(inserts []*sqlparse.Insert) {
	var targets []columnar.Column // in the order of the query's columns
	for _, insert := range inserts {
		same := insert.Query.Normalized() == inserts[0].Query.Normalized()
		if !same {
			b.fail(insert.Query.Pos(0), "this SELECT differs from the one on line %d, but all INSERTs of a job must use the same SELECT; move it to its own file", inserts[0].Query.Pos(0).Line)
		}

		t := b.use(insert.Table)
		if t == nil {
			continue
		}
		columns := b.targets(t, insert)
		b.sinks = append(b.sinks, t)

		// All sinks receive the same rows, so their columns must agree. A column is required if any sink
		// requires it.
		switch {
		case t.derived() != b.sinks[0].derived():
			b.fail(insert.Table.Pos, "%s and %s receive the same rows, so declare the same columns for both, or for neither", b.sinks[0].Text, t.Text)
		case !same || columns == nil:
		case len(b.sinks) == 1:
			targets = columns
		case targets == nil:
		case slices.Equal(t.columns, b.sinks[0].columns) && slices.EqualFunc(targets, columns, sameNameAndType):
			for i, c := range columns {
				targets[i].Required = targets[i].Required || c.Required
			}
		default:
			b.fail(insert.Table.Pos, "%s and %s receive the same rows, so they need the same column names, types and order", b.sinks[0].Text, t.Text)
		}
	}

	if len(inserts) == 0 {
		b.fail(sqlparse.Pos{Line: 1, Column: 1}, "the job has no INSERT; add INSERT INTO sink SELECT ... FROM source")
	} else {
		b.bindQuery(inserts[0].Query, targets)
	}

	var sinks []any
	for i, t := range b.sinks {
		sinks = append(sinks, b.sinkSettings(t, fmt.Sprintf("sinks.%d", i)))
	}
	b.settings["sinks"] = sinks

	// The binder has already reported why these sections are missing.
	if sinks == nil {
		b.muted = append(b.muted, "sinks")
	}
	if b.settings["source"] == nil {
		b.muted = append(b.muted, "source")
	}
}

func sameNameAndType(a, b columnar.Column) bool { return a.Name == b.Name && a.Type.Equal(b.Type) }

// targets returns the columns that an INSERT fills, or nil if they are derived or its column list is invalid.
func (b *binder) targets(t *sqlTable, insert *sqlparse.Insert) (targets []columnar.Column) {
	if insert.Columns == nil {
		return slices.Clone(t.Columns)
	}
	if t.derived() {
		b.fail(insert.Columns[0].Pos, "table %s declares no columns, so they cannot be listed; name them with AS in the SELECT", t.Text)
		return nil
	}

	listed := b.columnsOf(t, insert.Columns)
	b.checkKeyProjected(t, listed, insert.Table.Pos)
	missing := slices.DeleteFunc(slices.Clone(t.columns), func(name string) bool { return slices.Contains(listed, name) })
	if len(missing) > 0 {
		b.fail(insert.Table.Pos, "the column list omits %s; list every column of %s, or declare fewer", strings.Join(missing, ", "), t.Text)
	}
	if len(missing) > 0 || len(listed) < len(insert.Columns) {
		return nil
	}

	for _, name := range listed {
		targets = append(targets, t.Columns[slices.Index(t.columns, name)])
	}
	return targets
}

// checkKeyProjected reports each column of an upsert's primary key that the query does not fill.
func (b *binder) checkKeyProjected(t *sqlTable, projected []string, at sqlparse.Pos) {
	for _, name := range t.key {
		if t.upserts() && sqlparse.Lookup(projected, name) < 0 {
			b.fail(at, "mode='upsert' needs the primary key column %s, but the SELECT does not project it; add it", name)
		}
	}
}
