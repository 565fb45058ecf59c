package upsert

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
)

// A mirror is a table that follows a source table through the changes captured from its log. A run's
// changes are applied to all its mirrors in one transaction, which also inserts their receipts: the
// metadata records that prove the commit.
//
// The transaction begins before the commit decision, so that a constraint can abort the run. If it
// is lost, it is replayed from the spool files. It needs no claims to keep other runs out, because a
// run begins only after its predecessor has ended.

// MirrorStore is a Store whose tables can share a transaction.
type MirrorStore interface {
	Store
	// BeginShared starts a transaction in which constraints are deferred if they can be. With parallel,
	// it must lock only the keys that it writes, because it will wait for others that insert between them.
	BeginShared(ctx context.Context, parallel bool) (SharedTx, error)
	// IsBusy reports whether an error is about another transaction's lock.
	IsBusy(err error) bool
	// Referrers returns the table's name, and those of the tables whose foreign keys would forbid or
	// act on deleting and inserting its rows again. See features.JointMirror.
	Referrers(ctx context.Context) (table string, referrers []string, err error)
	// CheckBounds returns stage.ErrUnsearchable unless the table compares the bounds as the source does.
	CheckBounds(ctx context.Context, bounds []migration.Bound) error
}

// SharedTx is a transaction on several tables.
type SharedTx interface {
	// On returns the transaction's view of one table.
	On(table SQLTable) MirrorTx
	// Insert creates metadata records of any tables, in the given order and in few requests. It returns
	// ErrConflict if one exists. After an error, failed is the index of a record that it may concern.
	Insert(ctx context.Context, records []NewRecord) (failed int, err error)
	// Ping keeps the server from ending the transaction as idle, and fails if it has ended.
	Ping(ctx context.Context) error
	// End commits or rolls back, and gives up the connection.
	End(ctx context.Context, commit bool) error
}

// NewRecord is a metadata record of one of a SharedTx's tables.
type NewRecord struct {
	Store Store
	Name  string
	Data  []byte

	// Completes has the files that the record proves to be applied, as Tx.Commit receives them.
	Completes []File
}

// MirrorTx is a SharedTx's view of one table. Its Commit and Rollback are not used.
type MirrorTx interface {
	Tx
	Clearer
	DependentFinder
	// Lock takes the table lock that writing takes, which other writers can share.
	Lock(ctx context.Context) error
	// Update updates existing rows without changing their keys. It returns the operations whose key
	// has no row.
	Update(ctx context.Context, ops []Op) (absent []Op, err error)
	// DeleteRange deletes the rows in a range.
	DeleteRange(ctx context.Context, r migration.Range) error
}

// ConstraintError is the error of MirrorTx.Check for a deferred constraint.
type ConstraintError struct {
	Tables []string // the constraint's table, and then the table that it refers to, as in Traits.Name
	Err    error
}

func (e *ConstraintError) Error() string { return e.Err.Error() }

func (e *ConstraintError) Unwrap() error { return e.Err }

// mirrorBase is the part of a Sink that a Mirror exposes.
type mirrorBase interface {
	stage.Table
	stage.TableComparer
	features.NoteReplacer
}

// Mirror implements features.JointMirror for a Sink with Settings.Changes and a MirrorStore. Without a
// primary key, it takes only inserts and truncates.
type Mirror struct {
	mirrorBase
	sink  *Sink
	store MirrorStore // that of sink

	open  opentx.Holder // holds the transaction between LoadAll and CommitAll
	early earlyHolder   // holds this table's early load until LoadAll

	mu        sync.Mutex      // guards protected
	protected map[string]bool // see Protect

	connections atomic.Int64 // see LoadInParallel
}

// RestageRows implements stage.Table. A mirror applies a file at once, so no part of it can have been applied.
func (m *Mirror) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, _ runstate.Handle) (stage.Writer, error) {
	return m.Open(ctx, a, schema)
}

// NewMirror wraps a sink, which must have been opened on store.
func NewMirror(s *Sink, store MirrorStore) *Mirror {
	return &Mirror{mirrorBase: s, sink: s, store: store}
}

func (m *Mirror) core() *Mirror { return m }

// mirrorOf returns the Mirror that a connector's type embeds.
func mirrorOf(load features.TableLoad) *Mirror {
	return features.Of(load.Table).Sink.(interface{ core() *Mirror }).core()
}

// LoadInParallel implements features.JointMirror.
func (m *Mirror) LoadInParallel(connections int) { m.connections.Store(int64(connections)) }

// Protect implements features.JointMirror. It takes the identities of all the job's mirrors, whose rows
// no foreign key may change unless the run's own changes do so too.
func (m *Mirror) Protect(identities map[string]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.protected = identities
}

func (m *Mirror) protectedTables() map[string]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.protected
}

// LoadAll implements features.JointMirror. It applies the changes before the commit decision, and leaves
// the transaction open. A row that violates a constraint becomes a data error.
func (m *Mirror) LoadAll(ctx context.Context, loads []features.TableLoad) error {
	switch err := m.open.Load(ctx, loads, m.firstLoad); {
	case errors.As(err, new(*TooLargeError)): // it may name several tables
		return err
	case isViolation(err):
		return tablename.Attribute(&format.DataError{Offset: format.Unplaced, Reason: advice.Plain(err.Error())}, err)
	case errors.Is(err, stage.ErrRejected) || errors.Is(err, stage.ErrRefused): // no row is at fault
		return tablename.Attribute(cause.Tag(advice.Errorf("%v", err), stage.ErrUnpublishable), err)
	case m.store.IsBusy(err):
		return advice.Errorf("%w: %w; %s", stage.ErrBusy, err, LockAdvice(m.sink.cfg.Backend))
	default:
		return err
	}
}

// CommitAll implements features.JointMirror. It commits the open transaction, or replays it if it is
// lost.
func (m *Mirror) CommitAll(ctx context.Context, loads []features.TableLoad) error {
	return m.open.Commit(ctx, loads, m.replay)
}

// firstLoad is the opentx.LoadFunc before the commit decision.
func (m *Mirror) firstLoad(ctx context.Context, loads []features.TableLoad) (opentx.Tx, error) {
	if tx, ok := m.continueEarly(ctx, loads); ok {
		return tx, nil
	}

	parallel := slices.ContainsFunc(loads, func(load features.TableLoad) bool { return mirrorOf(load).connections.Load() > 1 })
	tx, err := m.load(ctx, loads, parallel)
	if !parallel || err == nil || isViolation(err) || ctx.Err() != nil {
		return tx, err
	}

	// One transaction may succeed where several have failed. They can block each other, as through a trigger.
	tx, serialErr := m.load(ctx, loads, false)
	if serialErr == nil {
		stall.Slowed(ctx, "a parallel load has failed, and was repeated on one connection; if that recurs, use one subtask", "error", err)
	}
	return tx, serialErr
}

// replay is the opentx.LoadFunc that repeats a lost transaction after the commit decision.
func (m *Mirror) replay(ctx context.Context, loads []features.TableLoad) (opentx.Tx, error) {
	for _, load := range loads {
		mirrorOf(load).early.rollback() // the replay would wait for its rows
	}

	tx, err := m.load(ctx, loads, false)
	if errors.As(err, new(*TooLargeError)) { // it stays a refusal, for which the run can be taken back
		return nil, err
	}
	return tx, AfterDecision(err)
}

// load returns an open transaction that has applied the changes, or nil if they are committed.
// With parallel, it uses loaders for the tables that allow them.
func (m *Mirror) load(ctx context.Context, loads []features.TableLoad, parallel bool) (opentx.Tx, error) {
	var loaded opentx.Tx
	err := untilSwapped(func() error {
		tables, err := unapplied(ctx, loads)
		if err != nil || len(tables) == 0 {
			return err
		}

		if !parallel {
			for _, t := range tables {
				t.connections = 0
			}
		}

		shared, err := m.store.BeginShared(ctx, parallel)
		if err != nil {
			return err
		}
		tx := &mirrorTx{liveTx: keepAlive(ctx, shared), tables: tables}
		if err := tx.write(ctx, m.protectedTables()); err != nil {
			tx.Rollback()
			return blameLargest(tables, err)
		}

		loaded = tx
		return nil
	})
	return loaded, err
}

var errFenced = fmt.Errorf("%w: some of the run's changes were declared lost, so none of them can be applied", stage.ErrRejected)

// unapplied returns the tables that have a spool file but no receipt for its run. It fails if the
// run's file was declared lost at any table.
func unapplied(ctx context.Context, loads []features.TableLoad) ([]*mirrorTable, error) {
	first := slices.IndexFunc(loads, func(load features.TableLoad) bool { return len(load.Handles) > 0 })
	if first < 0 {
		return nil, nil
	}
	a, err := runstate.ParseName(loads[first].Handles[0].Name)
	if err != nil {
		return nil, err
	}

	tables := make([]*mirrorTable, len(loads))
	err = batch.UntilError(ctx, len(loads), batch.Width, func(ctx context.Context, i int) error {
		load := loads[i]
		m := mirrorOf(load)
		s := m.sink
		switch r, err := s.receipt(ctx, a.Run); {
		case err != nil:
			return err
		case len(r.Fenced) > 0:
			return errFenced
		case len(load.Handles) > 1:
			return fmt.Errorf("%s has %d artifacts, but a mirror takes one", s.cfg.Table, len(load.Handles))
		case r.stored == nil && len(load.Handles) == 1:
			tables[i] = &mirrorTable{sink: s, store: m.store, handle: load.Handles[0], receipt: r, connections: int(m.connections.Load())}
		}
		return nil
	})
	return slices.DeleteFunc(tables, func(t *mirrorTable) bool { return t == nil }), err
}

// Referrers implements features.JointMirror.
func (m *Mirror) Referrers(ctx context.Context) (table string, referrers []string, err error) {
	return m.store.Referrers(ctx)
}

// Fence implements features.JointMirror. It keeps every process from applying an uncommitted run, by
// storing a receipt that declares the file lost. The run's transaction then cannot insert its own.
func (m *Mirror) Fence(ctx context.Context, h runstate.Handle) error {
	if err := m.sink.Revoke(ctx, h); err != nil {
		return err
	}

	// An earlier call may have been interrupted after storing the receipt.
	return fenceLoaders(ctx, m.sink)
}

// Revoke implements features.Revoker.
func (m *Mirror) Revoke(ctx context.Context, h runstate.Handle) error { return m.Fence(ctx, h) }

// Sweep implements stage.Sink. It also rolls back the run's open transaction, if there is one.
func (m *Mirror) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	m.early.rollbackRun(run)
	m.open.RollbackRun(run)
	return m.sink.Sweep(ctx, run, live)
}

// Close implements stage.Sink.
func (m *Mirror) Close() error {
	m.early.rollback()
	m.open.Rollback()
	return m.sink.Close()
}

// mirrorTx is the transaction of a run.
type mirrorTx struct {
	*liveTx
	tables []*mirrorTable // parents first, once they are open
	guard  *actionGuard   // checks what the tables' foreign keys change
}

// Commit implements opentx.Tx.
func (x *mirrorTx) Commit(ctx context.Context) error {
	for _, t := range x.tables {
		if err := t.loaders.commit(ctx); err != nil {
			x.Rollback()
			return err
		}
	}
	return blameLargest(x.tables, x.commit(ctx))
}

// Rollback implements opentx.Tx.
func (x *mirrorTx) Rollback() {
	for _, t := range x.tables {
		t.loaders.rollback()
	}
	x.rollback()
}

// write inserts the receipts, applies the changes and checks the deferred constraints, but does not
// commit. protected has the identities of all the job's mirrors.
func (x *mirrorTx) write(ctx context.Context, protected map[string]bool) error {
	defer func() {
		for _, t := range x.tables {
			_ = x.do(t.close) // the spool file was only read, so no data can be lost
			t.marks.reset()
		}
	}()

	if err := openTables(ctx, x.shared, x.tables); err != nil {
		return err
	}
	if err := x.do(func() error { return x.insertReceipts(ctx) }); err != nil {
		return err
	}

	for _, t := range x.tables {
		if t.connections > 1 {
			if err := t.loaders.begin(ctx, &copyWriter{tx: x.liveTx, table: t}); err != nil {
				return t.blame(err)
			}
		}
	}

	x.guard = newActionGuard(x.tables, protected)
	if err := x.applyAll(ctx); err != nil {
		return err
	}

	// The tables share the transaction, so one check covers them all.
	return x.blameConstraint(x.do(func() error { return x.tables[0].tx.Check(ctx) }))
}

// blameConstraint attributes a violated constraint to the first of its tables that the transaction has written.
func (x *mirrorTx) blameConstraint(err error) error {
	violated, ok := errors.AsType[*ConstraintError](err)
	if !ok {
		return err
	}

	for _, name := range violated.Tables {
		if i := slices.IndexFunc(x.tables, func(t *mirrorTable) bool { return t.applier.Name == name }); i >= 0 {
			return x.tables[i].blame(err)
		}
	}
	return err
}

// insertReceipts inserts each table's receipt, which makes other processes that apply the run wait, and
// then its list of files.
func (x *mirrorTx) insertReceipts(ctx context.Context) error {
	// Processes lock the receipts in one order, so they cannot deadlock.
	slices.SortFunc(x.tables, func(a, b *mirrorTable) int { return bytes.Compare(a.sink.id, b.sink.id) })

	var receipts, lists []NewRecord
	for _, t := range x.tables {
		// The receipt is complete from the start, because it commits together with the rows.
		r := &t.receipt
		r.files = []File{fileOf(t.handle)}
		r.File = 1
		r.Upserts = t.handle.Rows

		swap := r.advance()
		receipts = append(receipts, NewRecord{Store: t.sink.store, Name: swap.Name, Data: swap.New})
		lists = append(lists, NewRecord{Store: t.sink.store, Name: filesRecord(r.run), Data: marshal(r.files), Completes: r.files})
	}

	if failed, err := x.shared.Insert(ctx, receipts); err != nil {
		return x.tables[failed].blame(err)
	}

	failed, err := x.shared.Insert(ctx, lists)
	if errors.Is(err, ErrConflict) {
		err = missingReceipt(x.tables[failed].receipt.run)
	}
	if err != nil {
		return x.tables[failed].blame(err)
	}
	return nil
}
