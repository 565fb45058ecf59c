package mysql

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// firstRow returns a query that has one row unless the table is empty.
func (s *store) firstRow() string { return "SELECT 1 FROM " + s.name + " LIMIT 1" }

// checkReadable has the server check that the table exists and that the user may read it.
func (s *store) checkReadable(ctx context.Context) error {
	_, err := s.ask(ctx, step{sql: prepareOnly(s.firstRow()), reads: s})
	return dbconn.Refuse(err)
}

// denied reports whether err means that the user lacks a privilege on a table or column.
func denied(err error) bool {
	return errorNumber(err) == tableDenied || errorNumber(err) == columnDenied
}

// Absent reports whether the server says that the table does not exist. It prepares statements to
// find out, because information_schema also omits a table on which the user has no privileges. If
// both statements are denied, the table counts as present.
func (s *store) Absent(ctx context.Context) (bool, error) {
	err := s.checkReadable(ctx)
	if denied(err) {
		err = s.check(ctx, "INSERT INTO "+s.name+" () VALUES ()")
	}

	missing := errorNumber(err) == noSuchTable || errorNumber(err) == noSuchDatabase
	if missing || denied(err) {
		return missing, nil
	}
	return false, err
}

// HasRows reports whether the table exists and has a row. It returns stage.ErrUnverifiable if the
// user may not read the table.
func (s *store) HasRows(ctx context.Context) (bool, error) {
	rows, err := s.ask(ctx, step{sql: s.firstRow(), reads: s})
	switch {
	case errorNumber(err) == noSuchTable:
		return false, nil
	case denied(err):
		if missing, err := s.Absent(ctx); missing || err != nil {
			return false, err
		}
		return false, fmt.Errorf("the user may not read %s, so its contents %w", s.name, stage.ErrUnverifiable)
	}
	return !rows.Empty(), s.ExplainBusy(err)
}

// Count implements upsert.Counter.
func (s *store) Count(ctx context.Context) (int64, error) {
	return s.QueryInt(ctx, "SELECT count(*) FROM "+s.name)
}

// QueryInt implements sqlsink.Store.
func (s *store) QueryInt(ctx context.Context, query string, args ...any) (int64, error) {
	rows, err := s.query(ctx, query, args...)
	if denied(err) {
		return 0, fmt.Errorf("the user may not read %s, so its contents %w", s.name, stage.ErrUnverifiable)
	}
	if err != nil || rows.Empty() {
		return 0, s.ExplainBusy(err)
	}
	return dbconn.Integer(rows.Value()), nil
}
