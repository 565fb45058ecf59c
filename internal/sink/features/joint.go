package features

import (
	"context"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// JointLoader is the root of a database's tables; see stage.TableSets. It loads the members that are
// appended or replaced, on one connection and in one transaction. Such a member stages one artifact, in
// a spool file only. It is neither a GroupPublisher nor a Claimer, and its Publish only cleans up after
// CommitAll. Members that are upserted are ordinary sinks.
//
// Every method receives all members of the run under this root, as the backend opened them. Sweep and
// Close roll back an open transaction.
type JointLoader interface {
	// Order is called once the tables exist, before any row is read and again when needed. It returns the
	// indexes of tables with every referenced table before those that refer to it. It modifies nothing,
	// and returns stage.ErrRefused if the foreign keys or privileges make the load impossible.
	Order(ctx context.Context, tables []stage.Sink) ([]int, error)
	// LoadAll is called before the decision, possibly again by a process that resumes the run. It
	// deletes, loads, writes the receipts and checks deferred constraints, and leaves the transaction open.
	// A rejected row is a *format.DataError that names the table, and a lock timeout is stage.ErrBusy.
	LoadAll(ctx context.Context, loads []TableLoad) error
	// CommitAll commits that transaction or, if it was lost and there are no receipts, replays it. It then
	// advances the sequences. It is idempotent, and safe when two processes call it. Its errors are those
	// of stage.GroupPublisher.
	CommitAll(ctx context.Context, loads []TableLoad) error
}

// TableLoad is a member of a table set and its artifacts. Without any, the table is left as it is.
type TableLoad struct {
	Table   stage.Sink
	Handles []runstate.Handle

	// Confirm is nil, or the same function for all tables of a call. CommitAll calls it once a transaction
	// has inserted the receipts, and rolls back if it fails. It may use another connection.
	Confirm func(context.Context) error
}
