package mysql

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// Dropped implements stage.Droppable.
func (s status) Dropped() bool { return s.dropped }

// HasRows implements stage.Populated.
func (s status) HasRows(ctx context.Context) (bool, error) { return s.store.HasRows(ctx) }

func (s *store) firstRow() string { return "SELECT 1 FROM " + s.name + " LIMIT 1" }

func denied(err error) bool {
	return errorNumber(err) == tableDenied || errorNumber(err) == columnDenied
}

// absent reports whether the server says that the table does not exist. information_schema would
// also omit a table on which the user has no privileges.
func (s *store) absent(ctx context.Context) (bool, error) {
	err := s.check(ctx, s.firstRow())
	if denied(err) {
		err = s.check(ctx, "INSERT INTO "+s.name+" () VALUES ()")
	}
	missing := errorNumber(err) == noSuchTable || errorNumber(err) == noSuchDatabase
	if missing || denied(err) {
		return missing, nil
	}
	return false, err
}

func (s *store) HasRows(ctx context.Context) (bool, error) {
	rows, err := s.query(ctx, s.firstRow())
	switch {
	case errorNumber(err) == noSuchTable:
		return false, nil
	case denied(err):
		if missing, err := s.absent(ctx); missing || err != nil {
			return false, err
		}
		return false, fmt.Errorf("the user may not read %s, so its contents %w", s.name, stage.ErrUnverifiable)
	}
	return !rows.Empty(), err
}

// Count implements upsert.Counter.
func (s *store) Count(ctx context.Context) (int64, error) {
	rows, err := s.query(ctx, "SELECT count(*) FROM "+s.name)
	if denied(err) {
		return 0, fmt.Errorf("the user may not read %s, so its contents %w", s.name, stage.ErrUnverifiable)
	}
	if err != nil {
		return 0, err
	}
	return dbconn.Integer(rows.Value()), nil
}
