package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// TableHasRows implements features.RowFinder.
func (t tables) TableHasRows(ctx context.Context, at stage.Place) (bool, error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return false, err
	}
	defer s.Close()

	if missing, err := s.Absent(ctx); missing || err != nil {
		return false, err
	}
	return s.HasRows(ctx)
}
