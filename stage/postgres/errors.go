package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// SQLSTATE codes.
const (
	notSupported          = "0A000"
	restrictViolation     = "23001"
	foreignKeyViolation   = "23503"
	deadlock              = "40P01"
	uniqueViolation       = "23505"
	duplicateSchema       = "42P06"
	insufficientPrivilege = "42501"
	undefinedTable        = "42P01"
	undefinedObject       = "42704"
	outOfMemory           = "53200" // also: too many prepared transactions or locks
	wrongState            = "55000" // also: another session is finishing the prepared transaction
	lockNotAvailable      = "55P03"
	queryCanceled         = "57014"
)

// sqlState returns the SQLSTATE code of a server's error, or "" for nil and any other error.
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// blame attributes an error, which may be nil, to the table.
func (s *sink) blame(err error) error { return tablename.Blame(s.to, err) }

// constraintTables returns the table of the constraint that an error names, followed by the
// referenced table if the constraint is a foreign key. For a partition, it also returns the
// partitioned table.
func (s *sink) constraintTables(ctx context.Context, err error) []string {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.TableName == "" {
		return nil
	}

	var rows dbconn.Result

	// A failed lookup only yields no names. The violation is the error to report.
	_ = s.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		rows, err = dbconn.Query(ctx, conn, `SELECT format('%I.%I', nspname, relname)
			FROM pg_constraint k CROSS JOIN unnest(ARRAY[conrelid, confrelid]) WITH ORDINALITY t (id, place)
				JOIN pg_class c ON c.oid IN (id, pg_partition_root(id)) JOIN pg_namespace n ON n.oid = relnamespace
			WHERE conrelid = to_regclass(format('%I.%I', $1::text, $2::text)) AND conname = $3 ORDER BY place`,
			e.SchemaName, e.TableName, e.ConstraintName)
		return err
	})
	return rows.Values()
}

// permanent marks an error that a retry cannot fix. It matches stage.ErrUnpublishable, and so
// aborts a run that is staging.
type permanent struct{ error }

func (p permanent) Unwrap() []error { return []error{p.error, stage.ErrUnpublishable} }

// copyLine matches the context "COPY orders, line 7, column id" after the table's name, in any
// language.
var copyLine = regexp.MustCompile(`^\D{1,24}(\d+)(?:, column ([^:\n]+))?`)

// explain classifies a server's error during a load as a lock conflict (stage.ErrBusy), a rejected
// row or a permanent failure. Other errors are unchanged. before is the number of rows that the
// load sent in earlier COPY statements.
func (s *sink) explain(ctx context.Context, err error, before int64) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case !ok:
		return err
	case e.Code == lockNotAvailable || e.Code == deadlock:
		err = advice.Errorf("%w: %s%s; %s", stage.ErrBusy, e.Message, s.blockers(ctx), upsert.LockAdvice(backendName))
		yield.TimedOut(ctx, s.lockTimeout, err)
	case isRowError(e):
		rejected := s.rowError(e, before)
		if e.Code == uniqueViolation {
			fix := advice.Textf("correct the source or, if it is meant to update existing rows, use %s", advice.Flags("--mode upsert"))
			rejected.Err.Advice = fix
		}
		return rejected
	case dbconn.Permanent(err):
		return permanent{fmt.Errorf("load %s: %w", s.name, err)}
	}
	return err
}

// isRowError reports whether a row has caused an error: by a bad value (class 22), a violated
// constraint (23) or row-level security policy, its size (54), or an exception in a trigger (P0).
func isRowError(e *pgconn.PgError) bool {
	return hasClass(e, "22", "23", "54", "P0") || badHstore(e) || e.Routine == "ExecWithCheckOptions"
}

// rejectedByServer precedes a message of the server, which may quote a row and so is never stored.
const rejectedByServer = "rejected by PostgreSQL"

// rowError describes a row that the server has rejected. If the server names a line of the COPY,
// Row is that line plus before, the number of rows in earlier COPY statements. Otherwise Row is 0.
func (s *sink) rowError(e *pgconn.PgError, before int64) *stage.RowError {
	rejected := &stage.RowError{Err: &format.DataError{
		Offset: format.Unplaced,
		Column: e.ColumnName,
		Reason: advice.Textf("%s: %s", rejectedByServer, printable(e.Message)),
	}}
	rejected.Err.Summary = rejectedByServer
	rejected.Err.ByServer = true
	if e.Detail != "" {
		rejected.Err.Reason = advice.Textf("%s (%s)", rejected.Err.Reason, printable(strings.TrimSuffix(e.Detail, ".")))
	}

	_, where, _ := strings.Cut(e.Where, "COPY "+s.bareName)
	if m := copyLine.FindStringSubmatch(where); m != nil {
		line, columnName := m[1], m[2]
		rejected.Row = before + dbconn.Integer(line)
		rejected.Err.Column = cmp.Or(columnName, e.ColumnName)
	}
	return rejected
}

// printable shortens a server message, which may quote source data, and removes control characters.
func printable(message string) string {
	return fmt.Sprintf("%.400s", strings.Join(strings.FieldsFunc(message, unicode.IsControl), " "))
}

// blockers returns a suffix for an error message that names the transactions with write locks on
// the table, or "" if none is known. The root of a table set has no table.
func (s *sink) blockers(ctx context.Context) string {
	if s.root {
		return ""
	}
	return s.lockHolders(ctx, s.relation, "AccessShareLock")
}

// lockHolders returns a suffix for an error message that names up to five transactions with a lock
// on a table, or "" if none is known. It ignores locks of the mode except.
func (c *client) lockHolders(ctx context.Context, r relation, except string) string {
	var rows dbconn.Result
	err := c.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		rows, err = dbconn.Query(ctx, conn, `SELECT DISTINCT coalesce('process ' || l.pid, 'prepared transaction ' || quote_literal(p.gid))
			FROM pg_locks l LEFT JOIN (pg_locks x JOIN pg_prepared_xacts p ON p.transaction = x.transactionid) USING (virtualtransaction)
			WHERE l.relation = to_regclass($1) AND l.granted AND l.mode <> $2
				AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database()) LIMIT 5`, r.name, except)
		return err
	})
	if err != nil || rows.Empty() {
		return ""
	}

	return "; " + r.name + " is in use by " + strings.Join(rows.Values(), ", ")
}
