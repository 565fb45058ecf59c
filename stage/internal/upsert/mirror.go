package upsert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A run's captured changes are applied to all its tables in one transaction, which also inserts their
// receipts. It begins before the decision, so that a constraint can abort the run, and is replayed from
// the spools if it is lost. It needs no claims, because a run begins only after its predecessor has ended.

// MirrorStore is a Store whose tables can share a transaction.
type MirrorStore interface {
	Store
	// BeginShared starts a transaction in which constraints are deferred if they can be.
	BeginShared(ctx context.Context) (SharedTx, error)
	// IsBusy reports whether an error is about another transaction's lock.
	IsBusy(err error) bool
	// Referrers is that of features.Mirror.
	Referrers(ctx context.Context) (table string, referrers []string, err error)
}

// SharedTx is a transaction on several tables.
type SharedTx interface {
	On(table SQLTable) MirrorTx
	Ping(ctx context.Context) error
	// End commits or rolls back, and gives up the connection.
	End(ctx context.Context, commit bool) error
}

// MirrorTx is a SharedTx's view of one table. Its Commit and Rollback are not used.
type MirrorTx interface {
	Tx
	Clearer
	// Update is Move for operations that keep their key.
	Update(ctx context.Context, ops []Op) (absent []Op, err error)
	// Record does what Tx.Commit does besides committing.
	Record(ctx context.Context, completed []File) error
}

// ConstraintError is the error of MirrorTx.Check for a deferred constraint.
type ConstraintError struct {
	Tables []string // as in Traits.Name: the constraint's own, and then the one that it refers to
	Err    error
}

func (e *ConstraintError) Error() string { return e.Err.Error() }

func (e *ConstraintError) Unwrap() error { return e.Err }

// mirrorBase is the part of a Sink that a Mirror exposes.
type mirrorBase interface {
	stage.Sink
	stage.Stager
	stage.SchemaChecker
	stage.Lister
	stage.MarkLister
	stage.ManifestLister
	features.NoteReplacer
	features.TableComparer
}

// Mirror implements features.Mirror for a Sink with Settings.Changes and a MirrorStore. Without a
// primary key, it takes only inserts and truncates.
type Mirror struct {
	mirrorBase
	sink *Sink

	mu        sync.Mutex      // held while open is in use
	open      *mirrorTx       // awaits the decision
	protected map[string]bool // see Protect
}

var _ interface {
	features.Mirror
	stage.Sweeper
} = (*Mirror)(nil)

// NewMirror wraps a sink.
func NewMirror(s *Sink) *Mirror { return &Mirror{mirrorBase: s, sink: s} }

func (m *Mirror) core() *Sink { return m.sink }

// Protect implements features.Mirror.
func (m *Mirror) Protect(identities map[string]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.protected = identities
}

// LoadAll implements features.Mirror.
func (m *Mirror) LoadAll(ctx context.Context, loads []features.TableLoad) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch err := m.load(ctx, loads); {
	case isViolation(err):
		return tablename.Attribute(&format.DataError{Offset: format.Unplaced, Reason: err.Error()}, err)
	case errors.Is(err, stage.ErrRejected) || errors.Is(err, stage.ErrRefused): // no row is at fault
		return tablename.Attribute(advice.Errorf("%v%.0w", err, stage.ErrUnpublishable), err)
	case m.sink.store.(MirrorStore).IsBusy(err):
		return fmt.Errorf("%w: %w; retry when the other transaction has ended, or raise %s.lock_timeout", stage.ErrBusy, err, m.sink.cfg.Backend)
	default:
		return err
	}
}

// CommitAll implements features.Mirror.
func (m *Mirror) CommitAll(ctx context.Context, loads []features.TableLoad) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	// If this commit fails, the receipts show whether it took effect.
	if m.open != nil && slices.Equal(m.open.files, filesOf(loads)) && m.end(ctx, true) == nil {
		return nil
	}
	if err := m.load(ctx, loads); errors.Is(err, stage.ErrRefused) {
		return advice.Errorf("%w: %v", stage.ErrRejected, err)
	} else if err != nil {
		return err
	}
	return m.end(ctx, true)
}

func filesOf(loads []features.TableLoad) (files []File) {
	for _, load := range loads {
		for _, h := range load.Handles {
			files = append(files, fileOf(h))
		}
	}
	return files
}

// load replaces the open transaction with one that has applied the changes, unless they are committed.
func (m *Mirror) load(ctx context.Context, loads []features.TableLoad) error {
	return untilSwapped(func() error {
		m.rollBack()
		tables, err := unapplied(ctx, loads)
		if err != nil || len(tables) == 0 {
			return err
		}
		shared, err := m.sink.store.(MirrorStore).BeginShared(ctx)
		if err != nil {
			return err
		}
		m.open = &mirrorTx{shared: shared, files: filesOf(loads), tables: tables}
		m.open.keepAlive(ctx)
		if err = m.open.write(ctx, m.protected); err != nil {
			m.rollBack()
		}
		return err
	})
}

var errFenced = fmt.Errorf("%w: some of the run's changes were declared lost, so none of them can be applied", stage.ErrRejected)

// unapplied returns the tables that have artifacts without a receipt.
func unapplied(ctx context.Context, loads []features.TableLoad) (tables []*mirrorTable, _ error) {
	first := slices.IndexFunc(loads, func(load features.TableLoad) bool { return len(load.Handles) > 0 })
	if first < 0 {
		return nil, nil
	}
	a, err := runstate.ParseName(loads[first].Handles[0].Name)
	if err != nil {
		return nil, err
	}
	for _, load := range loads {
		s := features.Of(load.Table).Sink.(interface{ core() *Sink }).core()
		switch r, err := s.receipt(ctx, a.Run); {
		case err != nil:
			return nil, err
		case len(r.Fenced) > 0:
			return nil, errFenced
		case len(load.Handles) > 1:
			return nil, fmt.Errorf("%s has %d artifacts, but a mirror takes one", s.cfg.Table, len(load.Handles))
		case r.stored == nil && len(load.Handles) == 1:
			tables = append(tables, &mirrorTable{sink: s, handle: load.Handles[0], receipt: r})
		}
	}
	return tables, nil
}

// Referrers implements features.Mirror.
func (m *Mirror) Referrers(ctx context.Context) (table string, referrers []string, err error) {
	return m.sink.store.(MirrorStore).Referrers(ctx)
}

// Fence implements features.Mirror. It takes the place of the receipt that the transaction must insert.
func (m *Mirror) Fence(ctx context.Context, h runstate.Handle) error {
	r, err := m.sink.receiptOf(ctx, h)
	if err != nil || r.stored != nil {
		return err
	}
	r.Fenced = []string{h.Name}
	return ignoreConflict(m.sink.swap(ctx, r.advance()))
}

func (m *Mirror) end(ctx context.Context, commit bool) error {
	x := m.open
	if m.open = nil; x == nil {
		return nil
	}
	x.stopPings()
	return x.shared.End(ctx, commit)
}

func (m *Mirror) rollBack() { _ = m.end(context.Background(), false) } // closing the connection has the same effect

// Sweep implements stage.Sweeper.
func (m *Mirror) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	m.mu.Lock()
	if m.open != nil && m.open.tables[0].receipt.run == run {
		m.rollBack()
	}
	m.mu.Unlock()
	return m.sink.Sweep(ctx, run, live)
}

// Close implements stage.Sink.
func (m *Mirror) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rollBack()
	return m.sink.Close()
}

// mirrorTx is the transaction of a run.
type mirrorTx struct {
	shared    SharedTx
	files     []File
	tables    []*mirrorTable // parents first, once they are open
	guard     *actionGuard
	busy      sync.Mutex // held during statements
	stopPings func()
}

// keepAlive lets the transaction wait for spools and for the decision. If the process stalls, the server
// ends it.
func (x *mirrorTx) keepAlive(ctx context.Context) {
	const interval = 250 * time.Millisecond
	ctx = context.WithoutCancel(ctx) // cancelling a ping would close the connection
	x.stopPings = retry.Every(ctx, interval, func(context.Context) {
		_ = x.do(func() error { return x.shared.Ping(ctx) }) // the next statement reports a lost connection
	})
}

func (x *mirrorTx) do(statements func() error) error {
	x.busy.Lock()
	defer x.busy.Unlock()
	return statements()
}

// write does everything but commit. protected is as for Mirror.Protect.
func (x *mirrorTx) write(ctx context.Context, protected map[string]bool) error {
	defer func() {
		for _, t := range x.tables {
			_ = x.do(t.close) // it has only read
			t.marks.reset()
		}
	}()
	// Processes lock the receipts in one order, so they cannot deadlock.
	slices.SortFunc(x.tables, func(a, b *mirrorTable) int { return cmp.Compare(a.sink.Identity(), b.sink.Identity()) })
	for _, t := range x.tables {
		if err := x.begin(ctx, t); err != nil {
			return t.blame(err)
		}
	}

	x.guard = newActionGuard(x.tables, protected)
	if err := x.applyAll(ctx); err != nil {
		return err
	}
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

// begin opens a table and inserts its receipt, which makes other processes that apply the run wait.
func (x *mirrorTx) begin(ctx context.Context, t *mirrorTable) error {
	if err := t.open(ctx, x.shared); err != nil {
		return err
	}
	r := &t.receipt
	r.files, r.File, r.Upserts = []File{fileOf(t.handle)}, 1, t.handle.Rows
	return x.do(func() error {
		for _, swap := range []Swap{r.advance(), {Name: filesRecord(r.run), New: marshal(r.files)}} {
			if err := t.tx.Swap(ctx, swap); errors.Is(err, ErrConflict) && swap.Name != receiptRecord(r.run) {
				return fmt.Errorf("%w: the metadata record %s is missing; restore it", stage.ErrRejected, receiptRecord(r.run))
			} else if err != nil {
				return err
			}
		}
		return t.tx.Record(ctx, r.files)
	})
}
