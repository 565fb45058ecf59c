package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// Dropped implements stage.Droppable.
func (s *sink) Dropped() bool { return !s.exists }

// Dropped implements stage.Droppable.
func (s upsertFeatures) Dropped() bool { return s.table.Dropped() }

// neverWritten returns a row if neither a table nor its descendants have a page, and so any row. It needs
// no privilege.
const neverWritten = `WITH RECURSIVE tree(oid) AS (
		SELECT to_regclass($1)::oid UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT 1 FROM tree JOIN pg_catalog.pg_class c USING (oid) LEFT JOIN pg_catalog.pg_am a ON a.oid = c.relam
	HAVING bool_and(relkind = 'p' OR relkind = 'r' AND amname = 'heap' AND pg_relation_size(c.oid) = 0)`

// HasRows implements stage.Populated. Row-level security could make a full table look empty.
func (s *sink) HasRows(ctx context.Context) (found bool, err error) {
	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		type tableAccess struct{ Readable, Filtered bool }
		access, err := dbconn.Collect[tableAccess](dbconn.Query(ctx, conn, `SELECT has_any_column_privilege(oid, 'SELECT') AS readable,
			row_security_active(oid) AS filtered FROM pg_class WHERE oid = to_regclass($1)`, s.name))
		if err != nil || len(access) == 0 {
			return err
		}
		if access[0].Readable {
			rows, err := dbconn.Query(ctx, conn, "SELECT 1 FROM "+s.name+" LIMIT 1")
			found = !rows.Empty()
			if err != nil || found || !access[0].Filtered {
				return err
			}
		}
		unwritten, err := dbconn.Query(ctx, conn, neverWritten, s.name)
		if err != nil || !unwritten.Empty() {
			return err
		}
		return fmt.Errorf("the role may not read every row of %s, so its contents %w", s.name, stage.ErrUnverifiable)
	})
	return found, err
}

// HasRows implements stage.Populated. Every run asks, so the usual answer takes one round trip.
func (s upsertFeatures) HasRows(ctx context.Context) (bool, error) {
	if s.table.exists {
		rows, err := s.table.read(ctx, "SELECT 1 FROM "+s.table.name+" LIMIT 1")
		if !rows.Empty() || sqlState(err) == lockNotAvailable {
			return !rows.Empty(), err
		}
	}
	return s.table.HasRows(ctx)
}
