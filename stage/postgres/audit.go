package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// Dropped implements stage.Droppable. It reports whether the table was missing when the sink was
// opened.
func (s *sink) Dropped() bool { return !s.exists }

// Dropped implements stage.Droppable.
func (s upsertFeatures) Dropped() bool { return s.table.Dropped() }

// neverWritten is a query that returns a row if neither the table $1 nor its descendants have a
// page on disk, which proves that they are empty. It needs no privilege.
const neverWritten = `WITH RECURSIVE tree(oid) AS (
		SELECT to_regclass($1)::oid UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT 1 FROM tree JOIN pg_catalog.pg_class c USING (oid) LEFT JOIN pg_catalog.pg_am a ON a.oid = c.relam
	HAVING bool_and(relkind = 'p' OR relkind = 'r' AND amname = 'heap' AND pg_relation_size(c.oid) = 0)`

// HasRows implements stage.Populated. It reports whether the table has any row, and returns
// stage.ErrUnverifiable if the role cannot find that out.
func (s *sink) HasRows(ctx context.Context) (found bool, err error) {
	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		type tableAccess struct{ Readable, Filtered bool }
		access, err := dbconn.Collect[tableAccess](dbconn.Query(ctx, conn, `SELECT has_any_column_privilege(oid, 'SELECT') AS readable,
			row_security_active(oid) AS filtered FROM pg_class WHERE oid = to_regclass($1)`, s.name))
		if err != nil || len(access) == 0 {
			return err
		}

		// Row-level security can make a full table look empty, so finding no row is conclusive only
		// without it.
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

// HasRows implements stage.Populated. Every run calls it, so it first tries to find a row in one
// round trip, before it falls back to the full check.
func (s upsertFeatures) HasRows(ctx context.Context) (bool, error) {
	if s.table.exists {
		rows, err := s.table.read(ctx, "SELECT 1 FROM "+s.table.name+" LIMIT 1")
		if !rows.Empty() || sqlState(err) == lockNotAvailable {
			return !rows.Empty(), err
		}
	}
	return s.table.HasRows(ctx)
}
