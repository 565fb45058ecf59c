package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// RowFinder is a stage.Tables that can look into a table without an open sink, and so into one that
// clinkctl has never written to.
type RowFinder interface {
	// TableHasRows reports whether a table exists and has a row. It modifies nothing, and returns
	// stage.ErrUnverifiable if the user may not find that out.
	TableHasRows(ctx context.Context, at stage.Place) (bool, error)
}
