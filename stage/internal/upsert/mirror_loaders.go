package upsert

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/stall"
)

// A loader is a further transaction that inserts some rows of a slice beside the run's own transaction.
// Both kinds stay open until the commit decision. The loaders then commit first, so the run's receipt
// proves their rows too.
//
// A crash can therefore leave a loader's rows without a receipt. That is harmless, because a loader gets
// only rows that the run's changes leave alone: they are just as right at the previous position.
//
// A loader must not commit after a later run, which may have deleted one of its keys. Before that run
// can begin, this one has to be replayed or fenced. A replay writes the same keys, and so waits for the
// loader. A fence advances LoadersRecord, on whose value each loader's commit depends.

// LoadersRecord names the metadata record that counts a table's committed loaders and its fences.
const LoadersRecord = "upsert/loaders"

// loaderWait is how long a run waits for its loaders' connections. A full pooler never answers.
const loaderWait = 3 * time.Second

// loaderCount is a value of LoadersRecord.
type loaderCount struct {
	n      int64
	stored []byte // nil if the record does not exist
}

func readLoaderCount(ctx context.Context, s *Sink) (c loaderCount, err error) {
	c.stored, err = s.load(ctx, LoadersRecord, &c.n)
	return c, err
}

// advance returns the swap that increments the record, and assumes that it will succeed.
func (c *loaderCount) advance() Swap {
	c.n++
	swap := Swap{Name: LoadersRecord, Old: c.stored, New: marshal(c.n)}
	c.stored = swap.New
	return swap
}

// fenceLoaders keeps a table's open loaders from committing.
func fenceLoaders(ctx context.Context, s *Sink) error {
	return untilSwapped(func() error {
		count, err := readLoaderCount(ctx, s)
		if err != nil {
			return err
		}
		return s.swap(ctx, count.advance())
	})
}

// loaders has the open loaders of one table. The zero value has none.
type loaders struct {
	open  []*copyWriter
	count loaderCount
}

// begin starts the loaders that help the run's own writer. Its transaction must not have written to the
// table yet, and must insert the run's receipt before any loader commits: that fails after an earlier
// fence, and a later one changes the count that is read here.
func (l *loaders) begin(ctx context.Context, own *copyWriter) (err error) {
	t := own.table
	l.count, err = readLoaderCount(ctx, t.sink)
	if err != nil {
		return err
	}

	for _, shared := range beginAvailable(ctx, t.store, t.connections-1) {
		table := &mirrorTable{sink: t.sink, store: t.store, columns: t.columns, bulkTypes: t.bulkTypes}
		l.open = append(l.open, &copyWriter{tx: keepAlive(ctx, shared), table: table})
	}
	if available := 1 + len(l.open); available < t.connections {
		stall.Slowed(ctx, "the destination has too few free connections, which delays each step; use fewer subtasks", "available", available)
	}

	err = batch.UntilError(ctx, len(l.open), batch.Width, func(ctx context.Context, i int) error {
		w := l.open[i]
		return w.table.join(ctx, w.tx.shared)
	})
	if err != nil {
		return err
	}

	// All lock the table at once. A CREATE INDEX that came between two of them would wait for the first
	// and block the second, and no server can see that this is a deadlock.
	var locking errgroup.Group
	for _, w := range append([]*copyWriter{own}, l.open...) {
		locking.Go(func() error {
			return w.tx.do(func() error { return w.table.tx.Lock(ctx) })
		})
	}
	return locking.Wait()
}

// beginAvailable begins as many of n transactions as the server allows, while leaving one connection
// for the run's other requests, such as its commit decision.
func beginAvailable(ctx context.Context, store MirrorStore, n int) []SharedTx {
	if n == 0 {
		return nil
	}

	waiting, cancel := context.WithTimeout(ctx, loaderWait)
	defer cancel()

	// Errors can be dropped, since the run's own transaction can load all rows.
	begun := make([]SharedTx, n+1)
	var attempts sync.WaitGroup
	for i := range begun {
		attempts.Go(func() {
			if shared, err := store.BeginShared(waiting, true); err == nil {
				begun[i] = shared
			}
		})
	}
	attempts.Wait()

	begun = slices.DeleteFunc(begun, func(shared SharedTx) bool { return shared == nil })
	if len(begun) == 0 {
		return nil
	}
	_ = begun[0].End(ctx, false) // closing the connection has the same effect
	return begun[1:]
}

// commit commits the loaders one by one. It returns ErrConflict if the table was fenced after they
// began. After an error, the caller must roll back the rest.
func (l *loaders) commit(ctx context.Context) error {
	for len(l.open) > 0 {
		w := l.open[0]
		if err := w.tx.do(func() error { return w.table.tx.Swap(ctx, l.count.advance()) }); err != nil {
			return err
		}

		l.open = l.open[1:]
		w.release()
		if err := w.tx.commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (l *loaders) rollback() {
	for _, w := range l.open {
		w.release()
		w.tx.rollback()
	}
	l.open = nil
}
