package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// session executes statements: a pool, one connection or a transaction.
type session interface {
	ExecContext(ctx context.Context, statement string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, statement string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, statement string, args ...any) *sql.Row
	PrepareContext(ctx context.Context, statement string) (*sql.Stmt, error)
}

// transaction implements upsert.Tx. It writes one table, in a transaction of its own or in one that
// several tables share.
type transaction struct {
	*table
	tx    session
	trial bool   // see Begin
	stop  func() // rolls back and releases the connection; nil in a shared transaction
}

// Begin starts a transaction, on which the caller must always call Rollback. A trial is a
// transaction that only tests whether the table accepts some rows. It may wait for more rows, so
// its session gets a longer idle timeout.
func (t *table) Begin(ctx context.Context, trial bool) (upsert.Tx, error) {
	// database/sql rolls a transaction back when its context ends. The transaction therefore gets a
	// context of its own, which ctx cancels only during this call.
	lifetime, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer t.supervise(ctx)()
	defer context.AfterFunc(ctx, stop)()

	tx, err := t.db.BeginTx(lifetime, nil)
	if err == nil && trial {
		_, err = tx.ExecContext(ctx, fmt.Sprint("SET @clinkctl_wait = @@wait_timeout, wait_timeout = ", int(t.trialLimit().Seconds())))
	}
	if err != nil {
		stop()
		return nil, dbconn.Classify(err)
	}

	rollback := func() {
		_ = tx.Rollback()
		stop()
	}
	return transaction{table: t, tx: tx, trial: trial, stop: rollback}, nil
}

// trialLimit is how long a trial's session may be idle.
func (p *pool) trialLimit() time.Duration { return dbconn.MySQLTimeout(p.key.url) }

var _ upsert.ExpiringTx = transaction{}

// Heartbeat implements upsert.ExpiringTx. It returns how often a trial needs a statement to stay
// open.
func (x transaction) Heartbeat() time.Duration { return x.trialLimit() / 4 }

// Rollback discards any uncommitted changes and releases the connection, after restoring the idle
// timeout that a trial has changed. It ignores errors, because they mean that the connection and
// its transaction are gone.
func (x transaction) Rollback() {
	if x.trial {
		_ = x.Exec(context.Background(), "SET wait_timeout = @clinkctl_wait")
	}
	x.stop()
}

// The server's error numbers.
const (
	noDefault      = 1364 // an insert omits a column that has no default
	hasChildren    = 1451 // a foreign key refers to the deleted or updated row
	cascadeTooDeep = 3008
)

// rejections are the errors about a row that have no SQLSTATE of their own: data truncated, no
// default, incorrect value, SIGNAL, no partition, CHECK and an exhausted AUTO_INCREMENT.
var rejections = []uint16{dataTruncated, noDefault, 1366, 1644, 1526, 3819, 1467, cascadeTooDeep, unconvertible}

// quotedField finds the column's name in the message of a noDefault error.
var quotedField = regexp.MustCompile(`^Field '(.*)' doesn't`)

// classify translates the error of a write, which may be nil. A server error that a retry cannot
// fix becomes stage.ErrRejected. If a row is at fault, it is also a *stage.Violation.
func classify(err error) error {
	e, ok := errors.AsType[*mysql.MySQLError](err)
	if !ok || !isRefusal(e) {
		return dbconn.Classify(err)
	}

	err = fmt.Errorf("%w: error %d: %.400q%s", stage.ErrRejected, e.Number, e.Message, remedies[e.Number])
	if slices.Contains(exceedsTransactionLimit, e.Number) {
		return &upsert.TooLargeError{Err: err}
	}
	if m := quotedField.FindStringSubmatch(e.Message); m != nil && e.Number == noDefault {
		err = fmt.Errorf("%w: %s", stage.ErrRejected, upsert.Omitted(m[1]))
	}

	// SQLSTATE class 22 is invalid data, and 23000 is a violated constraint.
	state := string(e.SQLState[:])
	if strings.HasPrefix(state, "22") || state == "23000" || slices.Contains(rejections, e.Number) {
		return &stage.Violation{Err: err}
	}
	return err
}

// send executes an operation for all of ops, in as many statements as they need. visit is nil for a
// write. For a query, it receives each result row, and the index in ops at which the row's
// statement begins. on may be nil for a query outside a transaction.
func (t *table) send(ctx context.Context, on session, op operation, ops []upsert.Op, visit func(first int, row [][]byte)) error {
	_, err := t.sendCounting(ctx, on, op, ops, visit)
	return err
}

// sendCounting does the work of send, and also returns how many rows the statements have changed.
func (t *table) sendCounting(ctx context.Context, on session, op operation, ops []upsert.Op, visit func(first int, row [][]byte)) (changed int64, _ error) {
	// next executes one statement, starting at ops[first], and returns how many operations it took.
	next := func(first int) (int, error) {
		defer t.supervise(ctx)()

		statement, n, err := t.bind(ctx, op, ops[first:])
		if err != nil {
			return 0, err
		}
		if tx, ok := on.(*sql.Tx); ok {
			statement = tx.StmtContext(ctx, statement)
			defer statement.Close() // only the transaction's copy
		}

		if visit == nil {
			return n, leniently(ctx, on, t.emptyEnums(ops[first:first+n]), func() error {
				result, err := statement.ExecContext(ctx, t.args...)
				if err != nil {
					return err
				}
				rows, err := result.RowsAffected()
				changed += rows
				return err
			})
		}

		rows, err := statement.QueryContext(ctx, t.args...)
		if err != nil {
			return 0, err
		}
		return n, visitRows(rows, func(row [][]byte) error {
			visit(first, row)
			return nil
		})
	}

	for done := 0; done < len(ops); {
		n, err := next(done)
		if err != nil {
			return changed, dbconn.Classify(err)
		}
		done += n
	}
	return changed, nil
}

// Exec runs a statement that has no parameters, such as SAVEPOINT.
func (x transaction) Exec(ctx context.Context, statement string) error {
	defer x.supervise(ctx)()
	_, err := x.tx.ExecContext(ctx, statement)
	return classify(err)
}

// Check has no deferred constraints to check, because MySQL cannot defer any.
func (x transaction) Check(context.Context) error { return nil }

// Commit sends COMMIT as a statement, because sql.Tx.Commit would not observe ctx.
func (x transaction) Commit(ctx context.Context, _ []upsert.File) error { return x.Exec(ctx, "COMMIT") }

// Swap compares and swaps a metadata record, atomically with the transaction's rows.
func (x transaction) Swap(ctx context.Context, swap upsert.Swap) error {
	defer x.supervise(ctx)()
	return classify(x.swapOn(ctx, x.tx, swap))
}

// Delete deletes the rows with the keys of ops. It returns their number, without cascaded deletes.
func (x transaction) Delete(ctx context.Context, ops []upsert.Op) (int64, error) {
	deleted, err := x.sendCounting(ctx, x.tx, deleteRows, ops, nil)
	return deleted, classify(err)
}

// Upsert inserts or updates the rows of ops. form says whether to merge both into one INSERT with a
// conflict clause, or to use separate statements. A table that cannot use that form uses the other.
func (x transaction) Upsert(ctx context.Context, ops []upsert.Op, form upsert.Form) error {
	if form == upsert.Fastest && x.mayLoadData(ops) {
		return x.loadData(ctx, ops)
	}

	mergeIsFastest := form == upsert.Fastest && !x.separate
	merge := x.mayMerge && (form == upsert.Merged || mergeIsFastest)
	if merge || !x.mayUpdate {
		return classify(x.send(ctx, x.tx, upsertRows, ops, nil))
	}

	err := x.updateOrInsert(ctx, updateRows, ops)
	switch number := errorNumber(err); {
	case len(ops) > 1: // only a single row gets a second attempt
	case number == duplicateKey: // another writer may have just added the key
		err = x.updateOrInsert(ctx, updateRows, ops)
	case number == hasChildren && !x.ExactKeys():
		// To InnoDB, another spelling of a referenced key, such as "A" for "a", is another key. Keep
		// the stored spelling.
		err = x.updateOrInsert(ctx, updateValues, ops)
	}
	return classify(err)
}

// updateOrInsert updates the rows that exist, with the given kind of update, and inserts the
// others.
func (x transaction) updateOrInsert(ctx context.Context, update operation, ops []upsert.Op) error {
	present, absent, err := x.lockAndSplit(ctx, ops, ops)
	if err == nil && len(x.assigned(update)) > 0 {
		err = x.send(ctx, x.tx, update, present, nil)
	}
	if err != nil {
		return err
	}
	return x.send(ctx, x.tx, insertRows, absent, nil)
}

// lockAndSplit locks the row of each of ops, which it finds by the key of keys[i], and splits ops
// by whether that row exists. It leaves out an operation whose stored row has a higher version.
func (x transaction) lockAndSplit(ctx context.Context, ops, keys []upsert.Op) (present, absent []upsert.Op, err error) {
	exists, newer, err := x.probe(ctx, lockRows, keys)
	for i, op := range ops {
		if !exists[i] {
			absent = append(absent, op)
		} else if !newer[i] {
			present = append(present, op)
		}
	}
	return present, absent, err
}

// probe reports for each of ops whether its key has a row, and whether that row has a higher
// version. op is probeRows, or lockRows to lock the rows too.
func (x transaction) probe(ctx context.Context, op operation, ops []upsert.Op) (exists, newer []bool, err error) {
	exists, newer = make([]bool, len(ops)), make([]bool, len(ops))
	err = x.send(ctx, x.tx, op, ops, func(first int, row [][]byte) {
		position, isNewer := row[0], row[1]
		i := first + integer(string(position))
		exists[i] = true
		newer[i] = string(isNewer) == "1"
	})
	return exists, newer, err
}

// Move gives the row with each operation's old key, From, its new key and values. It returns the
// operations that have no such row.
func (x transaction) Move(ctx context.Context, ops []upsert.Op) ([]upsert.Op, error) {
	old := slices.Clone(ops)
	for i := range old {
		old[i].Key = old[i].From
	}

	present, absent, err := x.lockAndSplit(ctx, ops, old)
	if err == nil {
		err = x.send(ctx, x.tx, moveRows, present, nil)
	}
	return absent, classify(err)
}

// Outdated reports for each of ops whether the stored row has a higher version. With lock, it also
// locks the rows.
func (x transaction) Outdated(ctx context.Context, ops []upsert.Op, lock bool) ([]bool, error) {
	op := probeRows
	if lock {
		op = lockRows
	}

	_, newer, err := x.probe(ctx, op, ops)
	return newer, classify(err)
}

// Identify returns an ID for the key of each of ops. Two IDs are equal if the server treats the
// keys as equal, as a case-insensitive collation does with "a" and "A".
func (x transaction) Identify(ctx context.Context, ops []upsert.Op) (ids [][]byte, err error) {
	err = x.send(ctx, x.tx, identifyRows, ops, func(_ int, row [][]byte) {
		// A statement returns a single row, with all its keys side by side.
		for key := range slices.Chunk(row, len(x.key)) {
			ids = append(ids, upsert.Tuple(nil).Append(key...))
		}
	})
	return ids, classify(err)
}
