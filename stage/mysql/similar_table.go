package mysql

import (
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// checkNoSimilarTable refuses a missing table if another one differs from it only in case.
func (s *store) checkNoSimilarTable(ctx context.Context) error {
	// All tables of a database share this statement, and so its answer.
	listed, err := s.ask(ctx, step{sql: "SELECT table_name FROM information_schema.tables WHERE table_schema = " + textLiteral(s.database)})
	if err != nil {
		return err
	}

	var similar []upsert.TableName
	for _, other := range listed.Values() {
		if s.foldName(other) != s.foldName(s.bareName) && strings.EqualFold(other, s.bareName) {
			similar = append(similar, upsert.TableName{Qualified: quoteName(s.database) + "." + quoteName(other), Bare: other})
		}
	}

	return s.Info().CheckNoSimilarTable(similar, func(other upsert.TableName) (bool, error) {
		ids, err := s.query(ctx, "SELECT 1 FROM "+s.metadata+" WHERE target = ? AND name = ?", other.Bare, stage.IDNote)
		if errorNumber(err) == noSuchTable {
			return false, nil
		}
		return !ids.Empty(), err
	})
}
