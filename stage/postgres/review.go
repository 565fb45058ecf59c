package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/runstate"
)

// Review implements stage.Reviewer. After a commit, it warns about dates whose order the server has
// guessed, rows that a trigger has skipped, and sequences that are behind the values in the written columns.
func (s *sink) Review(ctx context.Context, handles []runstate.Handle, written []string) (warnings []message.Message, err error) {

	for _, h := range handles {
		a, _, err := s.decode(h)
		if err != nil {
			return nil, err
		}

		stored, err := s.list(ctx, "SELECT row_count FROM "+s.commits+" WHERE target = arg1 AND run = arg2 AND artifact = arg3 AND row_count < arg4::bigint",
			s.bareName, string(a.Run), a.Name(), fmt.Sprint(h.Rows))
		if err != nil {
			return nil, err
		}
		if len(stored) > 0 {
			warnings = append(warnings, message.Warnf("trigger", "PostgreSQL stored %s of %d rows in %s; a trigger skipped the others or wrote them to another table",
				stored[0], h.Rows, s.name))
		}
	}

	behind, err := s.checkSequences(ctx, written)
	return append(warnings, behind...), err
}

// Review implements stage.Reviewer. For upserts, it only checks the dates and the sequences.
func (s upsertFeatures) Review(ctx context.Context, _ []runstate.Handle, written []string) ([]message.Message, error) {
	behind, err := s.table.checkSequences(ctx, written)
	return behind, err
}

// checkSequences warns about the written columns whose sequence has yet to reach a value in the table.
func (s *sink) checkSequences(ctx context.Context, written []string) (warnings []message.Message, err error) {
	if len(written) == 0 || s.advanced.Load() {
		return nil, nil
	}

	sequences, err := findSequences(ctx, s.lockingLookup, map[string][]string{s.name: written})
	if err != nil || len(sequences) == 0 {
		return nil, err
	}

	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		// Finding a column's highest value takes a scan if the column has no index.
		if err := dbconn.Exec(ctx, conn, "SET LOCAL statement_timeout = '10s'"); err != nil {
			return err
		}

		for _, q := range sequences {
			warning, err := q.warning(ctx, conn, s.advances && !s.Changes)
			if err != nil {
				return fmt.Errorf("check whether the sequence %s is behind: %w", q.name, err)
			}
			if !warning.IsZero() {
				warnings = append(warnings, warning)
			}
		}
		return nil
	})
	return warnings, err
}

// warning returns a message, with the statement that advances the sequence, if the sequence is
// behind its column or the role cannot check that. Otherwise it returns the zero value. shouldAdvance
// means that the job has asked to advance it.
func (q sequence) warning(ctx context.Context, conn *pgconn.PgConn, shouldAdvance bool) (message.Message, error) {
	further := "greatest"
	if q.descending {
		further = "least"
	}
	value, from := q.extreme()
	fix := fmt.Sprintf("SELECT setval(%[1]s, %s(%s::bigint, nextval(%[1]s)))%[4]s;", q.literal, further, value, from)

	if q.checkable {
		if _, behind, err := q.behind(ctx, conn); err != nil || !behind {
			return message.Message{}, err
		}
	}

	switch grants := q.missingGrants(); {
	case shouldAdvance && grants != "":
		return message.Warnf("privilege", "the role may not advance the sequence %s, so an insert that uses it may repeat a value in column %s; "+
			"for this load and later ones, have its owner run: %s %s;", q.name, q.column, fix, grants), nil
	case !q.checkable:
		return message.Notef(message.OfDestination, "the load wrote to %s without advancing the sequence %s, and needs SELECT on both to compare them; "+
			"if other inserts use that default, have its owner run: %s", q.column, q.name, fix), nil
	}
	return message.Warnf(message.OfDestination, "the sequence %s is behind the values in column %s, so an insert that uses it may repeat one; to advance it, have its owner run: %s",
		q.name, q.column, fix), nil
}
