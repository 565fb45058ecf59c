package upsert

import (
	"context"
	"hash/crc32"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
)

// insertInParallel is insertCopy for a slice that the run's transaction shares with loaders.
func (x *mirrorTx) insertInParallel(ctx context.Context, t *mirrorTable) error {
	own := &copyWriter{tx: x.liveTx, table: t}
	d := &distributor{own: own, idle: make(chan *copyWriter, 1+len(t.loaders.open))}
	d.idle <- own
	for _, w := range t.loaders.open {
		d.idle <- w
	}

	// A failure in either the writers or the distributor ends both.
	writing, within := errgroup.WithContext(ctx)
	d.writing = writing
	writing.Go(func() error { return d.distribute(within) })
	if err := writing.Wait(); err != nil {
		return err
	}

	for _, w := range t.loaders.open {
		if err := w.tx.do(func() error { return w.table.tx.Check(ctx) }); err != nil {
			return err
		}
	}

	// If the run's transaction is still open, it has held the receipt all along. Any replay or fence
	// then comes after the loaders' writes, which is what makes it wait for them or stop them.
	return x.ping(ctx)
}

// distributor reads a table's spool file, and gives each batch of its slice to an idle writer.
type distributor struct {
	own     *copyWriter // of the run's transaction
	idle    chan *copyWriter
	writing *errgroup.Group

	changed  changedKeys
	free     buffer // rows that any writer can take
	reserved buffer // rows whose keys the run's transaction may have changed, and so has locked
}

func (d *distributor) distribute(ctx context.Context) error {
	t := d.own.table

	// Batches have half their usual size, since each writer holds one. In a small slice, they are
	// smaller still, so that each writer gets one.
	maxBytes := t.sink.cfg.BatchBytes / 2
	maxRows := max(1, min(t.sink.cfg.BatchRows/2, int(t.handle.Rows)/cap(d.idle)))

	err := t.readRecords(ctx, func(c change) error {
		switch {
		case c.sequence != changecolumn.Copied: // the changes precede the slice
			d.changed.add(c)
		case d.isChanged(c.Key):
			d.reserved.add(c.Op)
		default:
			d.free.add(c.Op)
		}

		if len(d.free.ops) >= maxRows || d.free.bytes >= maxBytes {
			return d.flushFree(ctx)
		}
		if t.sink.full(&d.reserved) {
			return d.flushReserved(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}

	if err := d.flushFree(ctx); err != nil {
		return err
	}
	return d.flushReserved(ctx)
}

// isChanged reports whether the run's changes may include the key of a copied row.
func (d *distributor) isChanged(key Tuple) bool {
	if d.changed.isEmpty() {
		return false
	}
	return d.changed.mayHave(d.own.table.fromBulk(Op{Key: key}).Key)
}

// flushFree waits for an idle writer, and starts it on d.free.
func (d *distributor) flushFree(ctx context.Context) error {
	if len(d.free.ops) == 0 {
		return nil
	}

	var w *copyWriter
	select {
	case w = <-d.idle:
	case <-ctx.Done():
		return ctx.Err()
	}

	w.batch, d.free = d.free, w.batch
	d.free.reset()
	d.writing.Go(func() error {
		err := w.insert(ctx, w.batch.ops)
		if err == nil {
			d.idle <- w
		}
		return err
	})
	return nil
}

func (d *distributor) flushReserved(ctx context.Context) error {
	if len(d.reserved.ops) == 0 {
		return nil
	}

	defer d.reserved.reset()
	return d.own.upsert(ctx, d.reserved.ops)
}

// changedKeys is a set of keys in bounded memory. It may report keys that were never added.
type changedKeys struct {
	hashes []bool // nil until the first key
	all    bool   // the table was truncated, or has lost a range
}

const changedKeyHashes = 1 << 22

func (k *changedKeys) isEmpty() bool { return k.hashes == nil && !k.all }

func (k *changedKeys) add(c change) {
	if c.kind == truncateRow || c.kind == rangeRow {
		k.all = true
		return
	}

	if k.hashes == nil {
		k.hashes = make([]bool, changedKeyHashes)
	}
	k.hashes[crc32.ChecksumIEEE(c.Key)%changedKeyHashes] = true
}

// mayHave must not be called on an empty set.
func (k *changedKeys) mayHave(key Tuple) bool {
	return k.all || k.hashes[crc32.ChecksumIEEE(key)%changedKeyHashes]
}
