package upsert

import (
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// SearchIndexPrefix starts the names of the indexes that features.Search.AddIndex creates.
const SearchIndexPrefix = "clinkctl_search_"

// MatchQuery returns the column of a table, out of all, for each column that a search wants. The
// last argument reports whether a column gives back the values that were written to it. If a column
// is missing or does not, the error is a stage.ErrUnsearchable.
func MatchQuery[C any](
	table string, all []C, name func(C) string, wanted []stage.QueryColumn, returns func(C, stage.QueryColumn) bool,
) ([]C, error) {
	var source []columnar.Column
	for _, c := range wanted {
		source = append(source, columnar.Column{Name: c.Name})
	}
	matched, err := Match(table, all, name, source)
	if err != nil {
		return nil, Unsearchable(fmt.Errorf("%s lacks a column of the key", table))
	}

	for i, c := range matched {
		if !returns(c, wanted[i]) {
			return nil, Unsearchable(fmt.Errorf("column %s of %s has another type or collation than at the source", name(c), table))
		}
	}
	return matched, nil
}

// Unsearchable marks an error with stage.ErrUnsearchable.
func Unsearchable(err error) error { return fmt.Errorf("%w: %v", stage.ErrUnsearchable, err) }

// UnsearchableIfRefused turns a stage.ErrRefused into a stage.ErrUnsearchable. It returns other
// errors, and nil, as they are.
func UnsearchableIfRefused(err error) error {
	if errors.Is(err, stage.ErrRefused) {
		return Unsearchable(err)
	}
	return err
}

// Leads reports whether an index starts with the given columns, in any order. For example, an index
// on (a, b, c) starts with (b, a).
func Leads(index, columns []string) bool {
	if len(index) < len(columns) {
		return false
	}

	leading := index[:len(columns)]
	for _, name := range columns {
		if !slices.Contains(leading, name) {
			return false
		}
	}
	return true
}
