package postgres

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// scopedMode starts the mode that clinkctl_commits records for a scoped replace, which deletes only
// the rows that match replace_where. That condition, the scope, follows.
const scopedMode = "replace where "

// removedNote names the metadata row with the number of rows that a run's replace deleted.
func removedNote(run runstate.Token) string { return "removed/" + string(run) }

// Removed implements stage.Replacer. It returns the number of rows that a run has deleted, and
// whether that number was recorded.
func (s *sink) Removed(ctx context.Context, run runstate.Token) (int64, bool, error) {
	count, err := s.Note(ctx, removedNote(run))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	return dbconn.Integer(string(count)), err == nil, err
}

// ReplaceableRows implements features.Replaceable.
func (s *sink) ReplaceableRows(ctx context.Context, limit int64) (count int64, err error) {
	if found, err := s.HasRows(ctx); err != nil || !found {
		return 0, err
	}

	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		count, err = sqlsink.CountReplaced(ctx, s.name, tableRows{s, conn}, limit)
		return err
	})
	return count, err
}

// lockReplaced keeps out other replaces of the same rows. Readers can continue. For a scoped
// replace, it also sets l.filter and normalizes the scope in the payload.
func (l *load) lockReplaced(ctx context.Context) (err error) {
	if l.payload.Scope == "" {
		return dbconn.Exec(ctx, l.conn, "LOCK TABLE "+l.name+" IN EXCLUSIVE MODE")
	}

	if err = l.lockForInsert(ctx, l.conn); err != nil {
		return err
	}
	if l.filter, err = l.bindScope(ctx, l.conn, l.payload.Scope); err != nil {
		return err
	}
	l.payload.Scope = l.filter.String()
	return l.lockScope(ctx, l.filter)
}

// checkReplace keeps a replace from undoing other runs. seq is the sequence number of the receipt
// that the load has just inserted into clinkctl_commits.
func (l *load) checkReplace(ctx context.Context, seq int64) error {
	if err := l.checkUnclaimed(ctx); err != nil {
		return err
	}

	// Only a load that is repeated after the commit decision knows its receipt this early.
	if l.payload.Receipt != "" {
		return l.checkLaterCommits(ctx)
	}

	l.payload.Seq = seq
	return l.checkNewerRuns(ctx)
}

// clear deletes the old rows if the load is a replace, and records their number.
func (l *load) clear(ctx context.Context) (err error) {
	if l.committed || l.payload.Mode != "replace" {
		return nil
	}

	var removed int64
	if !l.superseded {
		removed, err = l.deleteRows(ctx)
	}
	if err == nil {
		_, err = dbconn.Query(ctx, l.conn, l.insertNote("UPDATE SET data = excluded.data"),
			l.bareName, removedNote(l.artifact.Run), hex.EncodeToString(strconv.AppendInt(nil, removed, 10)))
	}
	return err
}

// overtaker applies upsert.Replacement.Overtaker to the table's receipts that meet a condition, in which $2 is
// the load's run.
func (l *load) overtaker(ctx context.Context, sparesAdded bool, condition string, args ...any) (_ upsert.Commit, covers bool, _ error) {
	type modeCommit struct{ Run, Mode string }
	rows, err := dbconn.Collect[modeCommit](dbconn.Query(ctx, l.conn, "SELECT min(run) AS run, mode FROM "+l.commits+
		" WHERE target = $1 AND "+condition+" GROUP BY mode", append([]any{l.bareName, l.artifact.Run}, args...)...))

	var commits []upsert.Commit
	for _, row := range rows {
		c := upsert.Commit{Run: runstate.Token(row.Run), Replaces: row.Mode == "replace"}
		if text, isScoped := strings.CutPrefix(row.Mode, scopedMode); isScoped {
			parsed, err := scope.Parse(text)
			c.Scope, c.Replaces = parsed, err == nil
		}
		commits = append(commits, c)
	}

	found, covers := upsert.Replacement{Scope: l.filter.Scope, Overlaps: l.filter.overlaps, SparesAdded: sparesAdded}.Overtaker(commits)
	return found, covers, err
}

// checkNewerRuns keeps a replace that has not yet decided to commit from overwriting a run that
// started after it. Run IDs sort by their start. As an exception, a first attempt may follow a
// concurrent append.
func (l *load) checkNewerRuns(ctx context.Context) error {
	newer, _, err := l.overtaker(ctx, l.resumed, "run > $2 AND "+notRevoked)
	if newer.Run != "" {
		return permanent{fmt.Errorf("the newer run %s has already loaded %s; start a new run if you still want to replace its rows", newer.Run, l.name)}
	}
	return err
}

// checkLaterCommits keeps a repeated replace from deleting rows that were committed after its
// original transaction was lost. If a newer replace covers all of the same rows, it sets
// l.superseded instead of failing.
//
// The locks make seq follow the order of the commits that are compared. An append has no scope to
// compare, so a scoped replace relies on deleteRows to notice appended rows.
func (l *load) checkLaterCommits(ctx context.Context) error {
	later, covers, err := l.overtaker(ctx, l.payload.Scope == "",
		"run <> $2 AND seq > $3 AND row_count IS NOT NULL AND (mode NOT LIKE 'replace%' OR run > $2)", l.payload.Seq)
	l.superseded = covers

	switch {
	case covers || later.Run == "":
		return err
	case later.Replaces:
		return fmt.Errorf("%w: run %s has replaced the rows of %s where %s since this replace was interrupted, and that would be undone; resolve this run as lost",
			features.ErrTooLate, later.Run, l.name, later.Scope)
	}
	return fmt.Errorf("%w: run %s has appended to %s since this replace was interrupted, and its rows would be deleted; resolve this run as lost",
		features.ErrTooLate, later.Run, l.name)
}

// deleteRows deletes the rows that the load replaces, and returns their number.
//
// A scoped replace also hashes the IDs of the transactions that wrote these rows, except those of
// older replaces that committed late. The original load stores the hash in its payload. A replay
// must find the same rows or none, because it would otherwise delete what others have written
// since.
func (l *load) deleteRows(ctx context.Context) (int64, error) {
	if l.payload.Scope == "" {
		removed, err := deleteAll(ctx, l.conn, l.name)
		return removed, l.explainReferenced(err)
	}

	n := len(l.filter.args)
	type deletion struct {
		RowCount int64
		Writers  string // the hash, or "" if no row counts
	}
	deleted, err := dbconn.CollectOne[deletion](dbconn.Query(ctx, l.conn, fmt.Sprintf(`WITH deleted AS (DELETE FROM %s WHERE %s RETURNING xmin::text AS writer)
		SELECT count(*) AS row_count, sum(hashtextextended(writer, 0)) FILTER (WHERE writer NOT IN (
			SELECT xmin::text FROM %s WHERE target = $%d AND run < $%d AND seq > $%d AND mode LIKE 'replace%%')) AS writers FROM deleted`,
		l.name, l.filter.sql, l.commits, n+1, n+2, n+3), append(l.filter.args[:n:n], l.bareName, l.artifact.Run, l.payload.Seq)...))
	if err != nil {
		return 0, l.explainReferenced(err)
	}

	if l.payload.Receipt == "" {
		l.payload.Deleted = deleted.Writers
	} else if deleted.Writers != "" && deleted.Writers != l.payload.Deleted {
		return 0, fmt.Errorf("%w: the rows of %s where %s have changed since this replace was interrupted; to keep them, resolve this run as lost, or else delete them and resume",
			stage.ErrRejected, l.name, l.payload.Scope)
	}
	return deleted.RowCount, nil
}

// deleteAll empties a quoted table, and returns the number of rows that it had.
func deleteAll(ctx context.Context, conn *pgconn.PgConn, table string) (int64, error) {
	tag, err := conn.ExecParams(ctx, "DELETE FROM "+table, nil, nil, nil, nil).Close()
	return tag.RowsAffected(), dbconn.Classify(err)
}

// explainReferenced turns a foreign key violation of the DELETE into a permanent error with advice,
// since it occurs whatever the new rows are. Other errors, and nil, are unchanged.
func (l *load) explainReferenced(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	isReferenced := ok && (e.Code == foreignKeyViolation || e.Code == restrictViolation)
	if !isReferenced {
		return err
	}

	return l.Info().Referenced(e.ConstraintName + " of " + e.TableName)
}

// checkScope fails if a stored row is outside the scope, where no later replace would find it.
func (l *load) checkScope(ctx context.Context) error {
	if l.payload.Scope == "" || l.stored == 0 {
		return nil
	}

	// The condition on xmin leaves out the rows of transactions that are older than this one.
	rows, err := dbconn.Query(ctx, l.conn, "SELECT count(*) FROM "+l.name+" WHERE "+l.filter.sql+" AND age(xmin) <= 0", l.filter.args...)
	if err != nil {
		return err
	}

	if outside := l.stored - dbconn.Integer(rows.Value()); outside > 0 {
		return &format.DataError{Offset: format.Unplaced,
			Reason: advice.Textf("%d of %d rows do not match %s once they are stored in %s", outside, l.stored, l.payload.Scope, l.name),
			Advice: advice.Plain("check the source, the table's triggers and defaults, and the session's time zone; day() of a timestamptz is its date in UTC")}
	}
	return nil
}

// checkReplaceable validates replace_where, and checks what the DELETE would do to other tables. In a
// table set, the root checks that, because it knows which of them are replaced too.
func (s *sink) checkReplaceable(ctx context.Context, conn *pgconn.PgConn) error {
	if _, err := s.bindScope(ctx, conn, s.ReplaceWhere); err != nil || s.member {
		return err
	}
	return s.checkDeleteEffects(ctx, conn)
}
