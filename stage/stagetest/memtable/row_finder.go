package memtable

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// TableHasRows implements features.RowFinder.
func (c *client) TableHasRows(ctx context.Context, at stage.Place) (bool, error) {
	s, err := c.storeAt(at)
	if err != nil {
		return false, err
	}
	return s.HasRows(ctx)
}
