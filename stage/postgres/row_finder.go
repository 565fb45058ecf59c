package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// TableHasRows implements features.RowFinder.
func (b tables) TableHasRows(ctx context.Context, at stage.Place) (bool, error) {
	c, err := b.newClient(at)
	if err != nil {
		return false, err
	}
	defer c.close()

	r, err := c.resolve(ctx, c.lookup)
	if err != nil || !r.exists {
		return false, dbconn.Refuse(err)
	}

	table := &sink{client: c, relation: r, env: b.env, to: at.To}
	return table.HasRows(ctx)
}
