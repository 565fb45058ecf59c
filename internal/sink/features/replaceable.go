package features

import "context"

// Replaceable is a table that can count the rows which a replace, or delete_missing, would remove.
type Replaceable interface {
	// ReplaceableRows counts the rows that match replace_where, or all if there is no such condition. It
	// may stop at limit. It returns stage.ErrUnverifiable if it cannot count them.
	ReplaceableRows(ctx context.Context, limit int64) (int64, error)
}
