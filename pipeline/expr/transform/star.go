package transform

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// ExpandStars replaces each * with the columns or fields that it stands for. No items means *. An
// invalid or repeated * is kept, for Compile to report.
func ExpandStars(items []sqlparse.Item, columns []columnar.Column) []sqlparse.Item {
	if items == nil {
		items = []sqlparse.Item{{Expr: &sqlparse.Expr{Op: sqlparse.Star}}}
	}

	all := make([]sqlparse.Item, 0, len(items))
	seen := map[string]bool{}
	for _, item := range items {
		if qualifier := strings.ToLower(item.Expr.Text); item.Expr.Op == sqlparse.Star && !seen[qualifier] {
			seen[qualifier] = true
			if expanded, err := expandStar(item.Expr, columns); err == nil {
				all = append(all, expanded...)
				continue
			}
		}
		all = append(all, item)
	}
	return all
}

func (c *compiler) invalidStar(e *sqlparse.Expr) value {
	if _, err := expandStar(e, c.Columns); err != nil {
		c.errs = append(c.errs, err)
		return value{}
	}
	return c.fail(e, "* can appear only once")
}

// expandStar returns the items that one * stands for, after its EXCLUDE and REPLACE.
func expandStar(star *sqlparse.Expr, columns []columnar.Column) ([]sqlparse.Item, *sqlparse.Error) {
	if star.Text != "" {
		i := sqlparse.Lookup(Names(columns), star.Text)
		if i < 0 || columns[i].Type.Kind != columnar.Struct {
			return nil, sqlparse.Errorf(star.Pos, "unknown table or struct column %.80s; write * for all columns", star.Text)
		}
		columns = columns[i].Type.Fields
	}

	names := Names(columns)
	items := make([]sqlparse.Item, len(columns))
	for i, name := range names {
		items[i].Expr = &sqlparse.Expr{Pos: star.Pos, Op: sqlparse.Column, Text: name}
		if star.Text != "" {
			items[i].Expr.Op = sqlparse.Field
			items[i].Expr.Args = []*sqlparse.Expr{{Pos: star.Pos, Op: sqlparse.Column, Text: star.Text}}
		}
	}

	changed := make([]bool, len(names))
	change := func(at sqlparse.Pos, name string, to *sqlparse.Expr) *sqlparse.Error {
		switch i := sqlparse.Lookup(names, name); {
		case i < 0:
			return sqlparse.Errorf(at, "unknown column %.80q; the columns are %.300s", name, strings.Join(names, ", "))
		case changed[i]:
			return sqlparse.Errorf(at, "column %s is excluded or replaced twice; remove one", names[i])
		default:
			items[i] = sqlparse.Item{Expr: to, Name: names[i]}
			changed[i] = true
			return nil
		}
	}

	for _, name := range star.Exclude {
		if err := change(name.Pos, name.Text, nil); err != nil {
			return nil, err
		}
	}
	for _, item := range star.Replace {
		if err := change(item.Expr.Pos, item.Name, item.Expr); err != nil {
			return nil, err
		}
	}

	items = slices.DeleteFunc(items, func(item sqlparse.Item) bool { return item.Expr == nil })
	if len(items) == 0 && len(names) > 0 {
		return nil, sqlparse.Errorf(star.Pos, "EXCLUDE leaves no column; remove this *")
	}
	return items, nil
}
