package cassandra

import (
	"cmp"
	"context"
	"fmt"

	gocql "github.com/apache/cassandra-gocql-driver/v2"

	"github.com/clinkctl/clinkctl/stage"
)

// Dropped implements stage.Droppable.
func (s sink) Dropped() bool { return s.dropped }

// HasRows implements stage.Populated.
func (s sink) HasRows(ctx context.Context) (bool, error) { return s.store.HasRows(ctx) }

// HasRows does not retry a read that fails on too many tombstones, because it would fail again.
func (s *store) HasRows(ctx context.Context) (found bool, err error) {
	columns, err := s.columns(ctx, s.bareName)
	if err != nil || columns == nil {
		return false, err
	}
	var unreadable error
	err = request(ctx, func() error {
		rows := s.session.Query("SELECT " + columnList(filter(columns, (*column).inKey)) + " FROM " + s.name + " LIMIT 1").IterContext(ctx)
		found = rows.Scanner().Next()
		err := rows.Close()
		if hasCode(err, gocql.ErrCodeUnauthorized, gocql.ErrCodeReadFailure, gocql.ErrCodeReadTimeout) {
			unreadable = fmt.Errorf("%v, so the contents of %s %w", err, s.name, stage.ErrUnverifiable)
			return nil
		}
		return err
	})
	return found, cmp.Or(err, unreadable)
}
