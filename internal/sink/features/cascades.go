package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// CascadeFinder is a stage.Tables whose foreign keys can pass a delete on to other tables.
type CascadeFinder interface {
	// FindCascades returns the table's qualified name, and those of the other tables in which a delete from
	// it can delete or change rows, directly or not. It locks nothing. A missing table has no such tables.
	FindCascades(ctx context.Context, at stage.Place) (name string, reached []string, err error)
}
