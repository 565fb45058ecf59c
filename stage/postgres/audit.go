package postgres

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// Dropped implements stage.Droppable. It reports whether the table was missing when the sink was
// opened.
func (s *sink) Dropped() bool { return !s.exists }

// neverWritten is a lookup that returns a row if neither the table arg1 nor its descendants have a
// page on disk, which proves that they are empty. It needs no privilege.
const neverWritten = `WITH RECURSIVE tree(oid) AS (
		SELECT to_regclass(arg1)::oid UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT 1 FROM tree JOIN pg_catalog.pg_class c USING (oid) LEFT JOIN pg_catalog.pg_am a ON a.oid = c.relam
	HAVING bool_and(relkind = 'p' OR relkind = 'r' AND amname = 'heap' AND pg_relation_size(c.oid) = 0)`

// HasRows implements stage.Populated. It reports whether the table has any row, and returns
// stage.ErrUnverifiable if the role cannot find that out.
func (s *sink) HasRows(ctx context.Context) (bool, error) {
	type tableAccess struct{ Readable, Filtered bool }
	access, err := dbconn.Collect[tableAccess](s.lookup(ctx, `SELECT has_any_column_privilege(oid, 'SELECT') AS readable,
		row_security_active(oid) AS filtered FROM pg_class WHERE oid = to_regclass(arg1)`, s.name))
	if err != nil || len(access) == 0 {
		return false, err
	}

	// Row-level security can make a full table look empty, so finding no row is conclusive only
	// without it.
	if access[0].Readable {
		rows, err := s.ask(ctx, statement{sql: "SELECT 1 FROM " + s.name + " LIMIT 1"})
		if err != nil || !rows.Empty() || !access[0].Filtered {
			return !rows.Empty(), err
		}
	}

	unwritten, err := s.lockingLookup(ctx, neverWritten, s.name)
	if err != nil || !unwritten.Empty() {
		return false, err
	}
	return false, fmt.Errorf("the role may not read every row of %s, so its contents %w", s.name, stage.ErrUnverifiable)
}
