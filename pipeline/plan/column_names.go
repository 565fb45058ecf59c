package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/runstate"
)

// With Source.ColumnNames, decoding a job converts the names in its declarations and expressions, and
// resolving its columns converts those of the source. The source's own name becomes the column's From.

// ConvertsNames reports whether the source's columns get other names.
func (s Source) ConvertsNames() bool { return s.ColumnNames != "" }

// ConvertName returns the name that a column of the source gets, unless the job renames it.
func (s Source) ConvertName(name string) string {
	if !s.ConvertsNames() {
		return name
	}
	return snake.Case(name)
}

// declarationOf returns the index of the column that reads a source column, or -1. If names are
// converted, the source column may have either name.
func (s Source) declarationOf(columns []runstate.Column, name string) int {
	at := slices.IndexFunc(columns, func(c runstate.Column) bool { return c.Value == "" && cmp.Or(c.From, c.Name) == name })
	if at >= 0 || !s.ConvertsNames() {
		return at
	}

	name = s.ConvertName(name)
	return slices.IndexFunc(columns, func(c runstate.Column) bool {
		isOnlyConverted := c.Name == name && s.ConvertName(c.From) == name
		return c.Value == "" && (cmp.Or(c.From, c.Name) == name || isOnlyConverted)
	})
}

// masksConverted reports whether names are converted, and a mask may apply to a source column or a field
// of one. It does not need the source's columns.
func (p Plan) masksConverted(path string) bool {
	if !p.Source.ConvertsNames() {
		return false
	}

	return slices.ContainsFunc(lineage.Masks(p.Select), func(mask string) bool {
		for end, r := range path + "." {
			if strings.ContainsRune(".[", r) && snake.Alike(path[:end], mask) {
				return true
			}
		}
		return false
	})
}
