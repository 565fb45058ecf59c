package tableset

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// This file edits the masks of select lists. Decoding the job has checked their syntax.

func parseSelect(selectList string) (items []sqlparse.Item, star *sqlparse.Expr) {
	items, _ = sqlparse.ParseItems(selectList)
	return items, lineage.StarOf(items)
}

func hasStar(selectList string) bool {
	_, star := parseSelect(selectList)
	return star != nil
}

// addMasks returns a table's select list with a mask for each column of a record. The masks that it
// lacks come from the job's select list. A mask that has followed its only column loses its old name.
func addMasks(own, job string, r masking.Record) (string, error) {
	items, star := parseSelect(own)
	ownMasks := sourceMasks(own)
	missing := notAmong(r.Columns, ownMasks)
	if len(missing) == 0 {
		return own, nil
	}

	var vacated []string
	for _, column := range missing {
		mask := cmp.Or(r.Follows[column], column)
		from := job
		if indexOfSpelling(ownMasks, mask) >= 0 {
			from = own
			vacated = append(vacated, notAmong([]string{mask}, r.Columns)...)
		}

		if err := maskCopies(items, column, from, mask); err != nil {
			return own, err
		}
		if value := replacement(from, mask, column); star != nil && value != nil {
			star.Replace = append(star.Replace, sqlparse.Item{Expr: value, Name: column})
		} else if star != nil {
			star.Exclude = append(star.Exclude, sqlparse.Name{Text: column})
		}
	}
	return withoutMasks(sqlparse.FormatItems(items), vacated), nil
}

// maskCopies applies a mask of the select list from to the items that only copy a column.
func maskCopies(items []sqlparse.Item, column, from, mask string) error {
	for i, item := range items {
		if item.Expr.Op != sqlparse.Column || sqlparse.Loose(item.Expr.Text) != sqlparse.Loose(column) {
			continue
		}

		value := replacement(from, mask, column)
		if value == nil {
			return cause.LostMask.Mark(fmt.Errorf("its select list names %s, which the job excludes; remove it from one of the two", column))
		}
		items[i].Expr = value
		items[i].Name = cmp.Or(item.Name, column)
	}
	return nil
}

// replacement returns the expression that a select list has in REPLACE for a mask, applied to a column.
// It returns nil if the list excludes that name.
func replacement(selectList, mask, column string) *sqlparse.Expr {
	_, star := parseSelect(selectList)
	isMask := func(name string) bool { return sqlparse.Loose(name) == sqlparse.Loose(mask) }
	at := slices.IndexFunc(star.Replace, func(item sqlparse.Item) bool { return isMask(item.Name) })
	if at < 0 {
		return nil
	}

	value := star.Replace[at].Expr
	value.Walk(func(e *sqlparse.Expr) {
		if e.Op == sqlparse.Column && isMask(e.Text) {
			e.Text = column
		}
	})
	return value
}

// withoutMasks returns a select list without some of its masks. A lone * becomes "", so that a table to
// which no mask applies has the same plan as without a select list, and needs no new copy.
func withoutMasks(selectList string, masks []string) string {
	if len(masks) == 0 {
		return selectList
	}

	items, star := parseSelect(selectList)
	star.Exclude = slices.DeleteFunc(star.Exclude, func(name sqlparse.Name) bool { return slices.Contains(masks, name.Text) })
	star.Replace = slices.DeleteFunc(star.Replace, func(item sqlparse.Item) bool { return slices.Contains(masks, item.Name) })

	if text := sqlparse.FormatItems(items); text != "*" {
		return text
	}
	return ""
}
