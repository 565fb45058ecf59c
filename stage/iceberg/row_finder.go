//go:build !slim

package iceberg

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// TableHasRows implements features.RowFinder. It goes by the current snapshot's summary, so it counts
// rows that only a delete file removes.
func (c connector) TableHasRows(ctx context.Context, at stage.Place) (bool, error) {
	t, err := c.existing(ctx, at)
	if t == nil || err != nil {
		return false, err
	}

	current := t.CurrentSnapshot()
	return current != nil && summary(*current, "total-records") != "0", nil
}
