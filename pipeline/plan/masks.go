package plan

import (
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// items parses the select list, and repeats each mask for the columns that it covers.
func (p Plan) items() ([]sqlparse.Item, *sqlparse.Error) {
	items, err := sqlparse.ParseItems(p.Select)
	star := lineage.StarOf(items)
	if star == nil || p.Resolved.Covered == nil {
		return items, err
	}
	excluded, replaced := star.Exclude, star.Replace
	star.Exclude, star.Replace = nil, nil
	for _, mask := range excluded {
		for _, name := range p.covered(mask.Text) {
			star.Exclude = append(star.Exclude, sqlparse.Name{Pos: mask.Pos, Text: name})
		}
	}
	for _, mask := range replaced {
		for _, name := range p.covered(mask.Name) {
			e, _ := sqlparse.ParseExpr(mask.Expr.String()) // a copy
			e.Walk(func(e *sqlparse.Expr) {
				if e.Op == sqlparse.Column && strings.EqualFold(e.Text, mask.Name) {
					e.Text = name
				}
			})
			star.Replace = append(star.Replace, sqlparse.Item{Expr: e, Name: name})
		}
	}
	return items, err
}

func (p Plan) covered(mask string) []string {
	if names := p.Resolved.Covered[mask]; names != nil {
		return names
	}
	return []string{mask}
}
