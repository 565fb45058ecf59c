package mysql

import (
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
)

// checkNoSimilarTable refuses a missing table if another one differs from it only in case. The source of
// many tables may really have both, so a member may be created beside a table that clinkctl has loaded.
func (s *store) checkNoSimilarTable(ctx context.Context) error {
	// All tables of a database share this statement, and so its answer.
	listed, err := s.ask(ctx, step{sql: "SELECT table_name FROM information_schema.tables WHERE table_schema = " + textLiteral(s.database)})
	if err != nil {
		return err
	}

	for _, other := range listed.Values() {
		if s.foldName(other) == s.foldName(s.bareName) || !strings.EqualFold(other, s.bareName) {
			continue
		}

		if s.role == sqlsink.SetMember {
			ids, err := s.query(ctx, "SELECT 1 FROM "+s.metadata+" WHERE target = ? AND name = ?", other, stage.IDNote)
			if err != nil && errorNumber(err) != noSuchTable {
				return err
			}
			if !ids.Empty() {
				continue
			}
		}
		return alter.SimilarTable(s.name, quoteName(s.database)+"."+quoteName(other), s.role == sqlsink.SetMember)
	}
	return nil
}
