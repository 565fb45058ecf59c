package tablechange

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A log reports its own gaps. A cursor cannot, so its evidence comes from comparing the source's catalog
// with what the last commit has written.

// ChangedValues returns why the upserted rows behind a cursor may lack the values of some columns, or "".
func (j Job) ChangedValues(sinks []plan.Sink, before origin.Written, columns []runstate.Column) string {
	if j.Position != Cursor || before.Types == nil || !slices.ContainsFunc(sinks, plan.Sink.Upserts) {
		return ""
	}

	for _, c := range columns {
		was, known := before.Types[c.Name]
		if !known {
			return "column " + c.Name + " is new"
		}

		from, _ := columnar.ParseType(was) // an invalid type is not a number
		to, _ := columnar.ParseType(c.Type)
		// An interrupted run may have set the column aside, after which the table shows no difference.
		keepsValues := IsWidening(from, to) && !slices.ContainsFunc(sinks, j.setsAside)
		if was != c.Type && !keepsValues {
			return fmt.Sprintf("column %s is now %s, but was %s", c.Name, c.Type, was)
		}
	}
	return ""
}

// Migration returns why the values behind a cursor may have changed although their columns look the same, or "".
func (j Job) Migration(before origin.Written, now []origin.Table) string {
	return before.Migration(now, j.Policy == Follow)
}

// IsWidening reports whether a change between two types leaves every value as it is.
func IsWidening(was, now columnar.Type) bool {
	wider, ok := widen.Number(was, now)
	return ok && wider.Equal(now)
}

// IsRetyped reports whether a column has had another type in an earlier commit, which its table still has.
func IsRetyped(w origin.Written, c columnar.Column) bool {
	was, known := w.Types[c.Name]
	return known && was != c.Type.String() || slices.Contains(w.Retyped, c.Name)
}
