package changes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Columns returns the columns that follow a table's own.
func Columns(p plan.Plan) []runstate.Column {
	columns := []runstate.Column{{Name: stage.RowKind, Type: "string"}, {Name: changecolumn.Position, Type: "int64"},
		{Name: changecolumn.Sequence, Type: "int64"}, {Name: changecolumn.Time, Type: "timestamptz"}}
	if keepsUnchanged(p) {
		return append(columns, runstate.Column{Name: changecolumn.Unchanged, Type: "string"})
	}
	return columns
}

// keepsUnchanged reports whether every row sink of a table's plan is a mirror that can keep the large
// values which an update omits.
func keepsUnchanged(p plan.Plan) bool {
	return p.OnlyMirrors() && !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Records.WholeRows })
}

// IsAdded reports whether a name is reserved for one of Columns.
func IsAdded(name string) bool { return name == stage.RowKind || changecolumn.Is(name) }

// KeepColumns makes a table's plan export Columns, whatever it selects, and let truncates pass its filter.
func KeepColumns(p *plan.Plan) {
	for _, c := range Columns(*p) {
		lacks := func(listed []runstate.Column) bool {
			return len(listed) > 0 && !slices.ContainsFunc(listed, func(o runstate.Column) bool { return o.Name == c.Name })
		}
		if lacks(p.Columns) {
			p.Columns = append(slices.Clip(p.Columns), c)
		}
		if lacks(p.Selected) {
			p.Selected = append(slices.Clip(p.Selected), c)
		}
		if p.Select != "" && p.ExportedName(c.Name) == "" {
			p.Select += "\n, " + c.Name
		}
	}
	if p.Where != "" {
		p.Where = fmt.Sprintf("%s = '%s' OR (%s\n)", stage.RowKind, changecolumn.Truncate, p.Where)
	}
}

// Needs is what a table's plan requires of the log. Its methods take the names of source columns.
type Needs struct {
	plan     plan.Plan
	items    []sqlparse.Item
	computed []string // source columns that an expression uses
	previous []string
	omitted  []string
}

// NeedsOf examines a table's plan, whose columns need not be resolved.
func NeedsOf(p plan.Plan) Needs {
	n := Needs{plan: p}
	n.items, _ = sqlparse.ParseItems(p.Select) // decoding the job has checked both
	where, _ := sqlparse.ParseExpr(p.Where)
	n.previous = n.sourcesOf(where)
	n.computed = slices.Clone(n.previous)
	for _, item := range n.items {
		if item.Expr.Op != sqlparse.Column || item.Name != "" && item.Name != item.Expr.Text {
			n.computed = append(n.computed, n.sourcesOf(item.Expr)...)
		}
	}
	for _, c := range slices.Concat(p.Columns, p.Selected, p.Types) {
		if c.From != "" {
			n.computed = append(n.computed, c.From)
		}
	}
	for _, s := range p.RowSinks() {
		for _, field := range s.PartitionBy {
			e, _ := sqlparse.ParseExpr(field)
			n.previous = append(n.previous, n.sourcesOfOutput(append(columnsIn(e), field)...)...)
		}
		if s.Upserts() {
			n.previous = append(n.previous, n.sourcesOfOutput(s.Records.PrimaryKey...)...)
		} else if s.Records != nil {
			n.previous = append(n.previous, n.sourcesOfOutput(s.Records.Identifiers...)...)
		}
	}
	return n
}

func columnsIn(e *sqlparse.Expr) (names []string) {
	e.Walk(func(e *sqlparse.Expr) {
		if e.Op == sqlparse.Column {
			names = append(names, e.Text)
		}
	})
	return names
}

// source returns the source column behind a declared one, or "" if that is generated.
func (n Needs) source(name string) string {
	for _, c := range slices.Concat(n.plan.Columns, n.plan.Selected, n.plan.Types) {
		if strings.EqualFold(c.Name, name) && c.Value != "" {
			return ""
		} else if strings.EqualFold(c.Name, name) {
			return cmp.Or(c.From, name)
		}
	}
	return name
}

func (n Needs) sourcesOf(e *sqlparse.Expr) (names []string) {
	for _, name := range columnsIn(e) {
		names = append(names, n.source(name))
	}
	return names
}

func (n Needs) sourcesOfOutput(outputs ...string) (names []string) {
	for _, output := range outputs {
		if i := slices.IndexFunc(n.items, func(item sqlparse.Item) bool { return strings.EqualFold(item.Name, output) }); i >= 0 {
			names = append(names, n.sourcesOf(n.items[i].Expr)...)
		} else {
			names = append(names, n.source(output))
		}
	}
	return names
}

func has(names []string, column string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, column) })
}

// Reads reports whether the plan may use a column.
func (n Needs) Reads(column string) bool {
	if slices.Contains(n.omitted, column) {
		return false
	}
	return n.plan.ExportedName(column) != "" || has(n.computed, column) || slices.ContainsFunc(n.items, func(item sqlparse.Item) bool {
		return item.Expr.Op == sqlparse.Column && strings.EqualFold(item.Expr.Text, column)
	})
}

// Names reports whether the job's settings refer to a column, instead of only taking it with all others.
func (n Needs) Names(column string) bool {
	declared := slices.ContainsFunc(slices.Concat(n.plan.Columns, n.plan.Selected, n.plan.Types), func(c runstate.Column) bool { return c.Name == column })
	return declared || has(n.computed, column) || n.Previous(column) || n.plan.Mentions(column)
}

// MayOmit reports whether the job exports a column, but lets the source leave it out.
func (n Needs) MayOmit(column string) bool {
	return n.plan.Follow && n.Reads(column) && !n.Names(column)
}

// Without returns the needs of the plan if the source leaves out some columns.
func (n Needs) Without(columns []string) Needs {
	n.omitted = columns
	return n
}

// Value reports whether every update must carry the column's value.
func (n Needs) Value(column string) bool {
	return n.Reads(column) && (!keepsUnchanged(n.plan) || has(n.computed, column) || n.plan.ExportedName(column) != column)
}

// Verbatim reports whether the job exports a column under its own name and type, and uses it for nothing else.
func (n Needs) Verbatim(column string) bool {
	isTyped := func(c runstate.Column) bool { return c.Name == column && c.Type != "" }
	typed := slices.ContainsFunc(slices.Concat(n.plan.Columns, n.plan.Selected, n.plan.Types), isTyped)
	return n.plan.ExportedName(column) == column && !has(n.computed, column) && !typed
}

// Unsearchable returns why a change cannot be derived from the keys that the table's mirrors have, or "".
func (n Needs) Unsearchable() string {
	switch {
	case !n.plan.OnlyMirrors():
		return "a destination that is not a mirror needs the whole rows"
	case !slices.ContainsFunc(n.plan.RowSinks(), func(s plan.Sink) bool { return !s.Records.WholeRows }):
		return "it has no SQL mirror to search"
	case n.InsertsOnly():
		return "it has no key"
	case n.plan.Where != "":
		return "its mirror has only the rows that pass its filter"
	}
	return ""
}

// Previous reports whether deletes and updates must carry the value that the column had.
func (n Needs) Previous(column string) bool { return has(n.previous, column) }

// Before reports whether an update that keeps its key needs an update_before row.
func (n Needs) Before() bool {
	return !n.plan.OnlyMirrors() || n.plan.Where != "" || n.plan.Select != ""
}

// Mirrored reports whether a sink applies the changes by key.
func (n Needs) Mirrored() bool { return slices.ContainsFunc(n.plan.Sinks, plan.Sink.Mirrors) }

// InsertsOnly reports whether a sink is a mirror without a key, which cannot apply an update or delete.
func (n Needs) InsertsOnly() bool {
	return slices.ContainsFunc(n.plan.Sinks, func(s plan.Sink) bool { return s.Mirrors() && len(s.Records.PrimaryKey) == 0 })
}

// Shape is a digest of the settings that decide a mirror's rows, or "" without a mirror.
func (n Needs) Shape() string { return n.ShapeBefore(migration.Columns{}) }

// ShapeBefore returns what Shape was before a migration, which may have renamed columns of the key.
func (n Needs) ShapeBefore(m migration.Columns) string {
	if !n.Mirrored() {
		return ""
	}

	p := n.plan
	var values []string
	for _, name := range plan.VariablesOf(p.Where + p.Select) {
		values = append(values, p.Source.Params[name])
	}
	var names []string
	for _, c := range slices.Concat(p.Columns, p.Selected) {
		names = append(names, c.Name, c.From, c.Value)
	}

	var keys [][]string
	for _, key := range p.UpsertKeys() {
		var former []string
		for _, name := range key {
			former = append(former, m.FormerName(name))
		}
		keys = append(keys, former)
	}
	return runstate.DigestOf(fmt.Appendf(nil, "%q %q %q %q %q", p.Where, p.Select, values, names, keys))
}
