package mysql

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// WriteFreshness implements features.FreshnessWriter.
func (t tables) WriteFreshness(ctx context.Context, at stage.Place, rows []features.Freshness) error {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return err
	}
	defer s.Close()

	// The pool's sessions have the mirrors' lock timeout, which is much longer.
	ctx, cancel := context.WithTimeout(ctx, min(s.lockTimeout, upsert.FreshnessLockTimeout))
	defer cancel()

	table := quoteName(s.database) + "." + features.FreshnessTable
	write := upsertFreshness(s.pool, table, rows)
	err = s.exec(ctx, write)
	if errorNumber(err) == noSuchTable {
		err = s.exec(ctx, createFreshness(table))
		if err == nil {
			err = s.exec(ctx, write)
		}
	}

	switch {
	case denied(err):
		grant, _ := s.grantStatement(ctx, "SELECT, INSERT, UPDATE", table) // without it, the next run asks for the grant
		err = advice.Errorf("%w; %w: %s; %s", err, features.ErrNeedsAdministrator, createFreshness(table), advice.SQL(grant))
	case err != nil && ctx.Err() == context.DeadlineExceeded:
		err = fmt.Errorf("the statement has timed out; end any transaction that locks %s", table)
	}
	return dbconn.Refuse(err)
}

// createFreshness returns the statement that creates a features.FreshnessTable. Its times are in UTC.
func createFreshness(table string) string {
	return "CREATE TABLE IF NOT EXISTS " + table + " (table_schema varchar(64), table_name varchar(64), state varchar(32) NOT NULL, " +
		"complete_until datetime(6), checked_at datetime(6) NOT NULL, job text NOT NULL, source_table text NOT NULL, " +
		"commit_sequence text NOT NULL, revision bigint NOT NULL, takeovers int NOT NULL, " +
		"PRIMARY KEY (table_schema, table_name)) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"
}

// upsertFreshness returns the statement that writes rows to a features.FreshnessTable.
func upsertFreshness(server *pool, table string, rows []features.Freshness) string {
	var tuples []string
	for _, f := range rows {
		_, mirror := upsert.CutTable(f.To)
		database, name, _ := splitName(mirror) // planning the table has validated it
		database = cmp.Or(database, server.defaultDatabase)

		until := "NULL"
		if !f.CompleteUntil.IsZero() {
			until = f.CompleteUntil.UTC().Format("'2006-01-02 15:04:05.000000'")
		}

		tuples = append(tuples, fmt.Sprintf("(%s, %s, '%s', %s, UTC_TIMESTAMP(6), %s, %s, %s, %d, %d)",
			textLiteral(server.foldName(database)), textLiteral(server.foldName(name)), f.State, until,
			textLiteral(f.Job), textLiteral(f.SourceTable), textLiteral(f.Sequence), f.Revision, f.Takeovers))
	}

	condition, assignments := upsert.FreshnessUpdate("VALUES($1)")
	var set []string
	for _, a := range assignments {
		set = append(set, fmt.Sprintf("%s = IF(%s, %s, %[1]s)", a.Column, condition, a.Value))
	}

	return fmt.Sprintf("INSERT INTO %s (%s) VALUES %s ON DUPLICATE KEY UPDATE %s",
		table, upsert.FreshnessColumns, strings.Join(tuples, ", "), strings.Join(set, ", "))
}
