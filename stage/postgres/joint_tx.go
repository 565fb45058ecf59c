package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// jointTx implements sqlsink.JointTx.
type jointTx struct {
	root      *sink
	conn      *pgconn.PgConn // nil after Commit or Rollback
	decided   bool
	loads     []*memberLoad
	current   *memberLoad // the load that has failed, or nil
	stopPings func()      // set by keepAlive
}

// begin starts the transaction with deferred constraints. The idle timeout and the advisory lock
// allow it to be ended if this process stalls; see joint_stall.go.
func (tx *jointTx) begin(ctx context.Context) (err error) {
	tx.conn, err = tx.root.acquireForLoad(ctx)
	if err != nil {
		return err
	}
	if err := tx.root.begin(ctx, tx.conn); err != nil {
		return err
	}
	return dbconn.Exec(ctx, tx.conn, fmt.Sprintf("%s; SET LOCAL jit = off; SET LOCAL idle_in_transaction_session_timeout = %d; SELECT pg_advisory_xact_lock_shared(%d, %d)",
		deferConstraints, milliseconds(tx.root.stallLimit()), jointLockClass, jointLockObject))
}

// Graph implements sqlsink.JointTx. It also sets the loads' rowSecurity.
func (tx *jointTx) Graph(ctx context.Context, loads []sqlsink.Load) (sqlsink.Graph, error) {
	var tables []*sink
	for _, l := range loads {
		tables = append(tables, l.(*memberLoad).sink)
	}

	g, err := readGraph(ctx, tx.conn, tables)
	for i, t := range g.Tables {
		loads[i].(*memberLoad).rowSecurity = t.Filtered
	}
	return g.Graph, err
}

// Complete implements sqlsink.JointTx. Before the decision, it also keeps the idle transaction alive, and
// stores what a replay needs.
func (tx *jointTx) Complete(ctx context.Context) error {
	if err := dbconn.Exec(ctx, tx.conn, checkConstraints); err != nil {
		return err
	}
	for _, l := range tx.loads {
		if err := l.checkScope(ctx); err != nil {
			tx.current = l
			return err
		}
	}

	if tx.decided {
		return nil
	}
	tx.keepAlive()
	return tx.savePositions(ctx)
}

// Commit implements opentx.Tx.
func (tx *jointTx) Commit(ctx context.Context) error {
	defer tx.Rollback() // releases the connection
	tx.stopKeepAlive()
	return finish(ctx, tx.conn, "COMMIT", "")
}

// Fail implements sqlsink.JointTx. If a stalled joint transaction has locked a table, it ends that one, and
// has the load repeated.
func (tx *jointTx) Fail(ctx context.Context, err error, at sqlsink.Load) error {
	if at != nil {
		tx.current = at.(*memberLoad)
	}
	tx.Rollback()

	explained := tx.explain(ctx, err)
	isTableLocked := errors.Is(explained, stage.ErrBusy) && tx.current != nil
	if isTableLocked && tx.current.evictStalled(ctx) {
		return upsert.ErrConflict
	}

	if l := tx.culprit(ctx, err); l != nil {
		return l.blame(explained)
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
