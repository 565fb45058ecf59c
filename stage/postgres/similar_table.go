package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// checkNoSimilarTable refuses a missing table if another one differs from it only in case.
// hasMetadata means that the schema has the bookkeeping tables.
func (s *sink) checkNoSimilarTable(ctx context.Context, hasMetadata bool) error {
	if s.exists || s.root {
		return nil
	}

	type table struct{ Bare, Qualified string }
	rows, err := dbconn.Collect[table](s.lookup(ctx, `SELECT relname AS bare, format('%s.%I', arg1::text, relname) AS qualified FROM pg_class
		WHERE relnamespace = to_regnamespace(arg1) AND relkind IN ('r', 'p') AND lower(relname) = lower(arg2::name) AND relname <> arg2::name`,
		s.schema, s.bareName))
	if err != nil {
		return err
	}

	var similar []upsert.TableName
	for _, row := range rows {
		similar = append(similar, upsert.TableName{Qualified: row.Qualified, Bare: row.Bare})
	}
	return s.Info().CheckNoSimilarTable(similar, func(other upsert.TableName) (bool, error) {
		if !hasMetadata {
			return false, nil
		}
		ids, err := s.list(ctx, selectNote(s.metadata), other.Bare, stage.IDNote)
		return len(ids) > 0, err
	})
}
