package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// checkNoSimilarTable refuses a missing table if another one differs from it only in case. The source of
// many tables may really have both, so a member may be created beside a table that clinkctl has loaded.
// hasMetadata means that the schema has the bookkeeping tables.
func (s *sink) checkNoSimilarTable(ctx context.Context, hasMetadata bool) error {
	if s.exists || s.root {
		return nil
	}

	type table struct{ Name, Quoted string }
	similar, err := dbconn.Collect[table](s.lookup(ctx, `SELECT relname AS name, format('%s.%I', arg1::text, relname) AS quoted FROM pg_class
		WHERE relnamespace = to_regnamespace(arg1) AND relkind IN ('r', 'p') AND lower(relname) = lower(arg2::name) AND relname <> arg2::name`,
		s.schema, s.bareName))
	if err != nil {
		return err
	}

	for _, other := range similar {
		var ids []string
		if s.member && hasMetadata {
			ids, err = s.list(ctx, selectNote(s.metadata), other.Name, stage.IDNote)
		}
		if err != nil {
			return err
		}
		if len(ids) == 0 {
			return alter.SimilarTable(s.name, other.Quoted, s.member)
		}
	}
	return nil
}
