package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// ViewFinder is a Redefiner whose server refuses to retype or drop a column that a view uses.
type ViewFinder interface {
	// FindViews returns the sorted names of the views that use a table, by column. It locks nothing.
	FindViews(ctx context.Context, at stage.Place) (map[string][]string, error)
}
