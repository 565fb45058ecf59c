package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// jointTx is the single transaction that loads all appended and replaced tables of a set. It
// implements opentx.Tx.
type jointTx struct {
	root      *sink
	conn      *pgconn.PgConn // nil after Commit or Rollback
	run       runstate.Token
	loads     []*memberLoad // in the caller's order
	current   *memberLoad   // the load whose step is running or has failed, or nil
	stopPings func()        // set by keepAlive
}

// write does everything but commit: it locks the tables, deletes the replaced rows, copies the new
// rows and checks the constraints.
func (tx *jointTx) write(ctx context.Context) error {
	if err := tx.begin(ctx); err != nil {
		return err
	}

	// All runs lock their tables in the order of the names, to avoid deadlocks.
	byName := slices.SortedFunc(slices.Values(tx.loads), func(a, b *memberLoad) int { return strings.Compare(a.name, b.name) })
	if err := tx.each(ctx, byName, (*memberLoad).reserve); err != nil {
		return err
	}

	// Foreign keys require deleting from children first, and inserting into parents first.
	parentsFirst, err := tx.sort(ctx)
	if err != nil {
		return err
	}
	childrenFirst := slices.Clone(parentsFirst)
	slices.Reverse(childrenFirst)
	if err := tx.each(ctx, childrenFirst, (*memberLoad).clear); err != nil {
		return err
	}
	fillTable := func(l *memberLoad, ctx context.Context) error { return tx.fill(ctx, l) }
	if err := tx.each(ctx, parentsFirst, fillTable); err != nil {
		return err
	}

	if err := dbconn.Exec(ctx, tx.conn, checkConstraints); err != nil {
		return err
	}
	return tx.each(ctx, tx.loads, (*memberLoad).checkScope)
}

// begin starts the transaction with deferred constraints. The idle timeout and the advisory lock
// allow it to be ended if this process stalls; see joint_stall.go.
func (tx *jointTx) begin(ctx context.Context) error {
	if err := tx.root.begin(ctx, tx.conn); err != nil {
		return err
	}
	return dbconn.Exec(ctx, tx.conn, fmt.Sprintf("%s; SET LOCAL jit = off; SET LOCAL idle_in_transaction_session_timeout = %d; SELECT pg_advisory_xact_lock_shared(%d, %d)",
		deferConstraints, milliseconds(tx.root.stallLimit()), jointLockClass, jointLockObject))
}

// each runs a step for each load in turn. After an error, tx.current is the load that failed.
func (tx *jointTx) each(ctx context.Context, loads []*memberLoad, step func(*memberLoad, context.Context) error) error {
	for _, l := range loads {
		tx.current = l
		if err := step(l, ctx); err != nil {
			return err
		}
	}

	tx.current = nil
	return nil
}

// sort returns the loads with referenced tables first, and sets their rowSecurity. It checks the
// foreign keys again, now that the locks keep them from changing. Tables that a replay skips count
// as outside the export, so that no deletion cascades into them.
func (tx *jointTx) sort(ctx context.Context) (sorted []*memberLoad, _ error) {
	var written []*memberLoad
	var tables []*sink
	for _, l := range tx.loads {
		if l.committed || l.superseded {
			sorted = append(sorted, l)
		} else {
			written = append(written, l)
			tables = append(tables, l.sink)
		}
	}

	g, err := readGraph(ctx, tx.conn, tables)
	if err != nil {
		return nil, err
	}
	order, err := g.sort()
	if err != nil {
		return nil, permanent{err}
	}
	if err := g.checkCascades(ctx, tx.conn); err != nil {
		return nil, err
	}

	for _, i := range order {
		written[i].rowSecurity = g.tables[i].rowSecurity
		sorted = append(sorted, written[i])
	}
	return sorted, nil
}

// fill copies the rows of a table's spool file, unless they are already committed or replaced by a
// later run. It then completes the receipt, which is the row that proves the commit.
func (tx *jointTx) fill(ctx context.Context, l *memberLoad) error {
	if !l.committed && !l.superseded {
		tx.keepAlive() // a large file takes long to verify
		file, err := l.spool.Open(ctx, l.handle)
		tx.stopKeepAlive()
		if err != nil {
			return fmt.Errorf("load %s: %w", l.name, err)
		}
		defer file.Close()

		if err := l.sendFile(ctx, file); err != nil {
			return err
		}
	}

	l.payload.Receipt = l.receipt
	return l.fillReceipt(ctx)
}

// Commit implements opentx.Tx.
func (tx *jointTx) Commit(ctx context.Context) error {
	defer tx.Rollback() // releases the connection
	tx.stopKeepAlive()
	return finish(ctx, tx.conn, "COMMIT", "")
}

// fail rolls back, explains err, and attributes it to a table if it can.
func (tx *jointTx) fail(ctx context.Context, err error) error {
	tx.Rollback()
	explained := tx.explain(ctx, err)
	if at := tx.culprit(ctx, err); at != nil {
		return at.blame(explained)
	}
	return explained
}

// culprit returns the load that has caused an error, or nil.
func (tx *jointTx) culprit(ctx context.Context, err error) *memberLoad {
	if sqlState(err) == outOfMemory {
		return nil // all tables together need too many locks
	}
	if tx.current != nil {
		return tx.current
	}

	// Deferred constraints are checked for all tables at once, so look up whose has failed.
	for _, name := range tx.root.constraintTables(ctx, err) {
		if i := slices.IndexFunc(tx.loads, func(l *memberLoad) bool { return l.name == name }); i >= 0 {
			return tx.loads[i]
		}
	}
	return nil
}

// explain classifies an error of the transaction. A rejected row becomes a *format.DataError that
// names its table and, if the row is known, its first value.
func (tx *jointTx) explain(ctx context.Context, err error) error {
	cause, fromServer := errors.AsType[*pgconn.PgError](err)
	table := tx.root.name
	switch {
	case fromServer && cause.Code == outOfMemory:
		return fmt.Errorf("%w: %v; one transaction locks all %d tables, so raise max_locks_per_transaction, or export fewer tables",
			stage.ErrBusy, err, len(tx.loads))
	case tx.current != nil:
		table = tx.current.name
		err = tx.current.explain(ctx, err, 0)
	case fromServer && cause.TableName != "": // a deferred constraint
		table = cause.SchemaName + "." + cause.TableName
		fallthrough
	default:
		err = tx.root.explain(ctx, err, 0)
	}

	if rejected, ok := errors.AsType[*stage.RowError](err); ok && rejected.Row > 0 && tx.current != nil {
		rejected.Err.Reason = advice.Textf("%s%s", rejected.Err.Reason, tx.current.identify(ctx, rejected.Row))
	}
	if bad, ok := errors.AsType[*format.DataError](err); ok {
		bad.File = table
		return bad
	}
	return err
}

// Rollback releases the connection, which rolls back the transaction if it is still open.
// It is idempotent.
func (tx *jointTx) Rollback() {
	if tx.conn == nil {
		return
	}

	tx.stopKeepAlive()
	if tx.current != nil && tx.current.copy != nil {
		tx.current.copy.abort()
	}

	tx.root.release(tx.conn)
	tx.conn = nil
}
