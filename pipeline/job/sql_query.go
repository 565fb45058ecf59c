package job

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
)

// bindQuery sets source, where and select. targets is nil if the sinks derive their columns, and after an error.
func (b *binder) bindQuery(q sqlparse.Query, targets []columnar.Column) {
	b.places["select"] = b.place(q.Pos(0))
	s, departure := q.Simple()
	if s != nil && s.Computes {
		departure = b.departure(s, targets)
	}

	var items []sqlparse.Item
	if departure == nil {
		items = b.pipelineQuery(q, s, targets)
	} else {
		items = b.externalQuery(q, departure, targets)
	}
	if len(b.sinks) == 0 {
		return
	}

	if !b.sinks[0].derived() {
		items = b.inSinkOrder(items, targets)
	}
	if text := sqlparse.FormatItems(items); text != "" && text != "*" {
		b.settings["select"] = text
	}

	if len(b.problems) > 0 {
		b.muted = append(b.muted, "select")
	}
}

// inSinkOrder orders an item for each target as the sinks declare them. items is nil after an error.
func (b *binder) inSinkOrder(items []sqlparse.Item, targets []columnar.Column) (ordered []sqlparse.Item) {
	positions := columnar.Numbers(targets)
	for _, c := range b.sinks[0].Columns {
		// A placeholder lets Decode check the sinks of an invalid query.
		item := sqlparse.Item{Name: c.Name, Expr: &sqlparse.Expr{Op: sqlparse.Cast, Type: c.Type, Args: []*sqlparse.Expr{{Op: sqlparse.Null}}}}
		if items != nil {
			item = items[positions[c.Name]]
		}
		ordered = append(ordered, item)
	}
	return ordered
}

// pipelineQuery binds a projection and filter. It returns an item per target, or nil after an error.
func (b *binder) pipelineQuery(q sqlparse.Query, s *sqlparse.Select, targets []columnar.Column) []sqlparse.Item {
	before := len(b.problems)
	b.report(s.Errors...)
	t := b.use(s.From)
	if t == nil {
		return nil
	}

	source := b.sourceSettings(t, "source")
	b.settings["source"] = source
	if s.Computes {
		b.format = databaseOutput // whichever engine runs it
	} else {
		s.Unqualify(t.columns)
	}

	errs := checkFilter(s.Where, t)
	b.report(errs...)
	if s.Where != nil && len(errs)+len(s.Errors) == 0 {
		b.settings["where"] = s.Where.String()
		b.places["where"] = b.place(s.Where.Pos)
	}

	items, errs := b.assign(s, t, targets)
	b.report(errs...)
	if targets != nil {
		var projected []string
		for _, item := range items {
			if !isBareNull(item.Expr) {
				projected = append(projected, item.Name)
			}
		}
		for _, sink := range b.sinks {
			b.checkKeyProjected(sink, projected, s.Items[0].Expr.Pos)
		}
	}

	derivesColumns := len(b.sinks) > 0 && b.sinks[0].derived()
	invalidTargets := targets == nil && !derivesColumns
	if len(b.problems) > before || invalidTargets {
		return nil
	}

	if s.Computes && targets != nil && !t.derived() {
		b.moved = newMovedQuery(q, t, source, s.Where, b.inSinkOrder(items, targets))
	}
	return items
}

// isBareNull reports whether a select item was written as NULL. The cast that assign adds to it has
// the position of its operand, unlike one that the query has.
func isBareNull(e *sqlparse.Expr) bool {
	if e.Op == sqlparse.Null {
		return true
	}
	return e.IsCast() && e.Args[0].Op == sqlparse.Null && e.Pos == e.Args[0].Pos
}

// checkFilter checks as much of a filter, which may be nil, as the table's declaration allows.
func checkFilter(where *sqlparse.Expr, from *sqlTable) []*sqlparse.Error {
	if from.derived() {
		return transform.CheckCalls(where)
	}
	_, errs := transform.Compile(where, []sqlparse.Item{}, transform.Scope{Columns: from.Columns})
	return errs
}

// assign returns the select list with the names and types of the targets, or as it is if there are none.
func (b *binder) assign(s *sqlparse.Select, from *sqlTable, targets []columnar.Column) (_ []sqlparse.Item, errs []*sqlparse.Error) {
	scope := transform.Scope{Columns: from.Columns}
	items := slices.Clone(s.Items)

	convert := transform.Assign
	switch {
	case from.derived() && targets == nil:
		for _, item := range items {
			errs = append(errs, transform.CheckCalls(item.Expr)...)
		}
		return items, errs
	case from.derived():
		items = starAsTargets(items, targets)
		convert = func(e *sqlparse.Expr, to columnar.Column, _ transform.Scope) (*sqlparse.Expr, []*sqlparse.Error) {
			return transform.Checked(e, to.Type), transform.CheckCalls(e)
		}
	case s.Computes:
		convert = transform.AssignChecked
		fallthrough
	default:
		items = transform.ExpandStars(items, from.Columns)
	}

	if targets != nil && len(items) != len(targets) {
		errs = append(errs, sqlparse.Errorf(s.Items[0].Expr.Pos, "column count mismatch: the SELECT has %d and %s has %d (%.300s)",
			len(items), b.sinks[0].Text, len(targets), strings.Join(transform.Names(targets), ", ")))
	}

	for i := 0; i < len(items) && len(errs) < maxSQLProblems; i++ {
		to := columnar.Column{Name: cmp.Or(items[i].Name, transform.DefaultName(items[i].Expr))}
		if len(items) == len(targets) {
			to = targets[i]
		}

		e, invalid := convert(items[i].Expr, to, scope)
		items[i].Expr = e
		errs = append(errs, invalid...)
		if targets != nil {
			items[i].Name = to.Name
			items[i].Required = to.Required
		}
	}
	return items, errs
}

// starAsTargets expands the * of a source without declared columns. It stands for the columns that have
// the names of the targets which the other items do not fill.
func starAsTargets(items []sqlparse.Item, targets []columnar.Column) []sqlparse.Item {
	at := slices.IndexFunc(items, func(item sqlparse.Item) bool { return item.Expr.Op == sqlparse.Star && item.Expr.Text == "" })
	if at < 0 || len(items) > len(targets) {
		return items
	}

	columns := slices.Clone(targets[at : at+len(targets)-len(items)+1])
	for _, name := range items[at].Expr.Exclude {
		if sqlparse.Lookup(transform.Names(columns), name.Text) < 0 {
			columns = append(columns, columnar.Column{Name: name.Text})
		}
	}
	return slices.Concat(items[:at], transform.ExpandStars(items[at:at+1], columns), items[at+1:])
}
