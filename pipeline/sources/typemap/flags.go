package typemap

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Flag returns the flag that sets one key of the type map.
func Flag(key, value string) string { return "--set " + shell.Quote("source.type_map."+key+"="+value) }

// ColumnRead returns the plan's column that reads the source column with the given name.
func ColumnRead(p plan.Plan, source string) (_ runstate.Column, ok bool) {
	at := slices.IndexFunc(p.Columns, func(c runstate.Column) bool { return c.Value == "" && cmp.Or(c.From, c.Name) == source })
	if at < 0 {
		return runstate.Column{}, false
	}
	return p.Columns[at], true
}

// CastFlag returns the flag that reads one of a plan's columns as a type, with a cast. It changes the type map
// if that has given the column this type, so that it serves all tables.
func CastFlag(p plan.Plan, c runstate.Column, to columnar.Type, cast columnar.Cast) string {
	if mapped, ok := p.Resolved.Mapped[c.Name]; ok && to.String() == c.Type {
		entry := Parse(p.Source.TypeMap[mapped.Key])
		entry.Cast = cast.String()
		return Flag(mapped.Key, Format(entry))
	}

	// Declared columns may have absorbed the aliases of a select list, which --type does not know.
	if !p.Infer {
		c.Name = cmp.Or(c.From, c.Name)
		c.From = ""
	}

	c.Cast = cast.String()
	return p.TypeAdvice(format.TypeFlag(c.Name, to, Options(c)...))
}

// UndoFlag returns the flag that gives a mapped column the type that it has without the map, or "" if the
// column is not mapped. In a job of many tables, the flag applies to all columns of that source type.
func UndoFlag(p plan.Plan, column string) string {
	mapped, ok := p.Resolved.Mapped[column]
	own, err := columnar.ParseType(mapped.From)
	if !ok || err != nil {
		return ""
	}

	if len(p.Sinks) > 0 && p.Sinks[0].Under != "" {
		return Flag(mapped.Key, Element(own).String())
	}
	return format.TypeFlag(column, own)
}
