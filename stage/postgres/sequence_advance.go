package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// maxSteps is the longest distance that a sequence is advanced with nextval. setval could undo a
// concurrent nextval, so it is used only when others would need more steps than this to get ahead.
const maxSteps = 100_000

// advance moves the sequence past the column's values by whole increments. It reports whether the
// sequence is past them afterwards.
func (q sequence) advance(ctx context.Context, conn *pgconn.PgConn) (bool, error) {
	target, behind, err := q.behind(ctx, conn)
	if err != nil || !behind {
		return true, err
	}

	// stepsFrom returns an expression for the number of increments from a value to the target.
	stepsFrom := func(value string) string { return fmt.Sprintf("div(%s::numeric - %s, %s)", target, value, q.increment) }
	last := "pg_sequence_last_value(" + q.literal + ")"
	next := "nextval(" + q.literal + ")"

	// The lock keeps out another run's setval. The first nextval reveals where a restart has left
	// the sequence. A distance above maxSteps is then covered with setval, if the role may call it.
	sql := fmt.Sprintf("SELECT pg_advisory_xact_lock(%d, %s::regclass::oid::int); SELECT %s;", jointLockClass+1, q.literal, next)
	if q.settable {
		sql += fmt.Sprintf("SELECT setval(%s, (v + %s * %s)::bigint) FROM %s v WHERE %[2]s > %[5]d;",
			q.literal, stepsFrom("v"), q.increment, last, maxSteps)
	}

	// Cover a shorter distance by calling nextval until it reaches the target, and check the
	// result.
	sql += fmt.Sprintf("SELECT FROM (SELECT generate_series(1, %d) FROM %s v WHERE %s BETWEEN 1 AND %[1]d OFFSET 0) steps WHERE %[4]s <= 0 LIMIT 1; SELECT %s <= 0",
		maxSteps, last, stepsFrom("v"), stepsFrom(next), stepsFrom(last))
	passed, err := dbconn.QueryLast(ctx, conn, sql)
	return err == nil && passed.Value() == "t", err
}

// advanceSequences moves the sequences of a table set past the loaded values. It runs after the
// commit, because a rollback would not undo it. Review later warns about the sequences that the
// server does not let it advance.
func (r *root) advanceSequences(ctx context.Context, loads []features.TableLoad) error {
	written := map[string][]string{}
	tables := map[string]*sink{}
	for _, l := range loads {
		if len(l.Handles) == 0 {
			continue
		}
		t, err := tableOf(l.Table)
		if err != nil {
			return err
		}
		tables[t.name] = t
		written[t.name], err = t.writtenColumns(l.Handles[0])
		if err != nil {
			return err
		}
	}

	return r.notes.advanceWritten(ctx, tables, written)
}

// advanceOwnSequences is advanceSequences for a single table with the option advance_sequences. It is
// a part of publishing, so a run that is interrupted before it does it when it is resumed.
func (s *sink) advanceOwnSequences(ctx context.Context, h runstate.Handle) error {
	if !s.advances || s.member {
		return nil
	}

	columns, err := s.writtenColumns(h)
	if err != nil {
		return err
	}
	return s.advanceWritten(ctx, map[string]*sink{s.name: s}, map[string][]string{s.name: columns})
}

// advanceWritten advances the sequences of the written columns. Both maps have the tables' quoted names as keys.
func (s *sink) advanceWritten(ctx context.Context, tables map[string]*sink, written map[string][]string) error {
	var sequences []sequence
	err := s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		if err = dbconn.Exec(ctx, conn, "SET LOCAL jit = off"); err == nil {
			sequences, err = findSequences(ctx, lookupOn(conn), written)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("find the sequences: %w", err)
	}

	behind := map[string]bool{}
	for _, q := range sequences {
		advanced, err := tables[q.table].advanceSequence(ctx, q)
		if err != nil {
			return fmt.Errorf("advance the sequence %s: %w", q.name, err)
		}
		behind[q.table] = behind[q.table] || !advanced
	}

	// Review can skip the tables that have no sequence left behind.
	for name, t := range tables {
		t.advanced.Store(!behind[name])
	}
	return nil
}

// advanceSequence advances one sequence in a transaction of its own, and reports whether the
// sequence is past its column's values. A missing privilege, another refusal by the server or a
// statement timeout gives false, not an error.
func (s *sink) advanceSequence(ctx context.Context, q sequence) (advanced bool, err error) {
	if !q.checkable {
		return false, nil
	}

	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		// Finding a column's highest value takes a scan if the column has no index.
		setTimeout := fmt.Sprint("SET LOCAL statement_timeout = ", milliseconds(requestTimeout/2))
		if err = dbconn.Exec(ctx, conn, setTimeout); err == nil {
			advanced, err = q.advance(ctx, conn)
		}
		return err
	})
	if dbconn.Permanent(err) || sqlState(err) == queryCanceled {
		return false, nil
	}
	return advanced, err
}

// writtenColumns returns the names of the columns that a staged artifact writes, in any mode.
func (s *sink) writtenColumns(h runstate.Handle) ([]string, error) {
	if s.Mode != "upsert" {
		_, p, err := s.decode(h)
		return p.Columns, err
	}
	columns, err := upsert.ColumnsOf(h)
	return slices.Concat(columns.Key, columns.Values), err
}
