package upsert

import (
	"context"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// An early load inserts a slice while the source is still being read, by following the spool file as it
// grows. It takes only the rows whose keys the run's changes leave alone, so it does not matter that they
// precede those changes. LoadAll then continues its transaction as the run's own, and keeps its loaders.
//
// Nothing depends on an early load. Reading never waits for it, and it gives up instead of waiting for a
// lock while the job has locks at the source. After any failure it is rolled back, and LoadAll loads the
// complete file, which also reports the failure if it recurs.

// earlyLoad is the early load of one spool file.
type earlyLoad struct {
	cancel context.CancelFunc
	ended  chan struct{}

	// Once ended is closed, tx is the open transaction, or nil after a failure.
	tx      *liveTx
	loaders loaders
	skipped *skippedRows
}

// Open implements stage.Stager. If the table's slice may be loaded in parallel, that begins as soon as
// the file has a batch of rows.
func (m *Mirror) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	opened, err := m.sink.Open(ctx, a, schema)
	if err != nil {
		return nil, err
	}

	w := opened.(*writer)
	if m.connections.Load() > 0 && w.file.CanFollow() {
		w.early = &earlyStart{mirror: m, run: a.Run}
	}
	return w, nil
}

// earlyStart connects a writer with its early load. Its methods accept nil, for a writer without one.
type earlyStart struct {
	mirror  *Mirror
	run     runstate.Token
	started bool
}

// appended starts the load once the file has a batch. A smaller file has little to gain.
func (e *earlyStart) appended(w *writer) {
	if e == nil || e.started {
		return
	}
	cfg := w.sink.cfg
	if w.file.Rows() < int64(cfg.BatchRows) && w.file.Size() < int64(cfg.BatchBytes) {
		return
	}
	e.started = true

	// The load outlasts the staging, and so its context.
	ctx, cancel := yield.Dispensable(context.WithoutCancel(w.ctx))
	file, err := w.file.Follow(ctx)
	if err != nil { // LoadAll loads the file instead
		cancel()
		return
	}

	m := e.mirror
	t := &mirrorTable{sink: m.sink, store: m.store, columns: w.encoding.Columns, bulkTypes: w.bulkTypes}
	t.connections = int(m.connections.Load())
	load := &earlyLoad{cancel: cancel, ended: make(chan struct{})}
	m.early.hold(e.run, load)
	go load.run(ctx, t, file)
}

// prepared tells which artifact the load has read.
func (e *earlyStart) prepared(h runstate.Handle) {
	if e != nil {
		e.mirror.early.identify(e.run, h)
	}
}

// discarded rolls the load back.
func (e *earlyStart) discarded() {
	if e != nil {
		e.mirror.early.rollbackRun(e.run)
	}
}

// run loads the file, and leaves the transactions open unless that fails.
func (l *earlyLoad) run(ctx context.Context, t *mirrorTable, file *spool.Reader) {
	defer close(l.ended)
	defer l.cancel()
	defer file.Close()

	shared, err := t.store.BeginShared(ctx, true)
	if err != nil {
		return
	}
	own := &copyWriter{tx: keepAlive(ctx, shared), table: t}

	l.skipped, err = l.insert(ctx, own, file)
	own.release()
	if err != nil {
		t.loaders.rollback()
		own.tx.rollback()
		return
	}

	l.tx = own.tx
	l.loaders = t.loaders
}

func (l *earlyLoad) insert(ctx context.Context, own *copyWriter, file *spool.Reader) (*skippedRows, error) {
	t := own.table
	if err := t.join(ctx, own.tx.shared); err != nil {
		return nil, err
	}
	if err := t.loaders.begin(ctx, own); err != nil {
		return nil, err
	}

	records := func(ctx context.Context, visit func(change) error) error {
		// If a writer fails, stop waiting for the file to grow.
		defer context.AfterFunc(ctx, l.cancel)()
		return visitChanges(file, visit)
	}
	return insertUnchanged(ctx, own, records, unknownRows)
}

// rollback stops the load, and rolls its transactions back. It accepts nil.
func (l *earlyLoad) rollback() {
	if l == nil {
		return
	}

	l.cancel()
	<-l.ended
	if l.tx != nil {
		l.loaders.rollback()
		l.tx.rollback()
	}
}

// earlyHolder holds a mirror's early load until LoadAll takes it. The zero value has none.
type earlyHolder struct {
	mu   sync.Mutex
	load *earlyLoad
	run  runstate.Token
	file File // zero until the spool file is complete
}

// hold rolls back any earlier load, and keeps a new one.
func (h *earlyHolder) hold(run runstate.Token, load *earlyLoad) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.load.rollback()
	h.load = load
	h.run = run
	h.file = File{}
}

func (h *earlyHolder) identify(run runstate.Token, handle runstate.Handle) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.run == run {
		h.file = fileOf(handle)
	}
}

// take returns the load if it is that of the given artifacts, and otherwise rolls it back and returns nil.
func (h *earlyHolder) take(handles []runstate.Handle) *earlyLoad {
	h.mu.Lock()
	defer h.mu.Unlock()

	load := h.load
	h.load = nil
	if len(handles) == 1 && fileOf(handles[0]) == h.file {
		return load
	}

	load.rollback()
	return nil
}

func (h *earlyHolder) rollback() { h.take(nil) }

func (h *earlyHolder) rollbackRun(run runstate.Token) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.run == run {
		h.load.rollback()
		h.load = nil
	}
}

// continueEarly completes the transaction of an early load, and reports whether that has worked. If not,
// none of the tables has an open transaction.
func (m *Mirror) continueEarly(ctx context.Context, loads []features.TableLoad) (*mirrorTx, bool) {
	// A step has at most one slice, and only one transaction can become the run's.
	var early *earlyLoad
	var sliced *Sink
	for _, load := range loads {
		if table := mirrorOf(load); early == nil {
			early = table.early.take(load.Handles)
			sliced = table.sink
		} else {
			table.early.rollback()
		}
	}
	if early == nil {
		return nil, false
	}

	stop := context.AfterFunc(ctx, early.cancel)
	<-early.ended
	stop()
	if early.tx == nil {
		return nil, false
	}

	tables, err := unapplied(ctx, loads)
	i := slices.IndexFunc(tables, func(t *mirrorTable) bool { return t.sink == sliced })
	if err != nil || i < 0 {
		early.rollback()
		return nil, false
	}

	for _, t := range tables {
		t.connections = 0
	}
	t := tables[i]
	t.loaders = early.loaders
	t.skipped = early.skipped
	loading.From(ctx)(loading.Position{Sink: t.handle.Sink, Name: t.handle.Name, Bytes: t.handle.Bytes, Rows: t.handle.Rows})

	tx := &mirrorTx{liveTx: early.tx, tables: tables}
	if err := tx.write(ctx, m.protectedTables()); err != nil {
		tx.Rollback()
		return nil, false
	}
	return tx, true
}
