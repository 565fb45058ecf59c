package upsert

import (
	"context"
	"hash/crc32"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
)

// insertInParallel is insertCopy for a slice that the run's transaction shares with loaders.
func (x *mirrorTx) insertInParallel(ctx context.Context, t *mirrorTable) error {
	skipped, err := insertUnchanged(ctx, &copyWriter{tx: x.liveTx, table: t}, t.readRecords, t.handle.Rows)
	if err != nil {
		return err
	}
	if err := x.upsertSkipped(ctx, t, skipped); err != nil {
		return err
	}

	// If the run's transaction is still open, it has held the receipt all along. Any replay or fence
	// then comes after the loaders' writes, which is what makes it wait for them or stop them.
	return x.ping(ctx)
}

// recordSource visits the records of a mirror's spool file.
type recordSource func(ctx context.Context, visit func(change) error) error

// unknownRows stands for the number of records in a file that is still being written.
const unknownRows = math.MaxInt32

// insertUnchanged inserts the rows of a slice whose keys the run's changes leave alone, with the run's
// own writer and its table's loaders. rows is the number of records.
func insertUnchanged(ctx context.Context, own *copyWriter, records recordSource, rows int64) (*skippedRows, error) {
	t := own.table
	writers := append([]*copyWriter{own}, t.loaders.open...)

	// Batches have half their usual size, since each writer holds one.
	d := &distributor{table: t, spare: writers, idle: make(chan *copyWriter, len(writers)), pace: newPace(len(writers))}
	d.maxBytes = t.sink.cfg.BatchBytes / 2
	d.maxRows = max(1, t.sink.cfg.BatchRows/2)

	// A small slice has too few batches to be timed, so each writer gets an equal share.
	share := rows / int64(len(writers))
	isSmall := share < int64(d.maxRows) && t.handle.Bytes < int64(len(writers)*d.maxBytes)
	if isSmall {
		d.maxRows = max(1, int(share))
		d.pace = fixedPace(len(writers))
	}

	// A failure in either the writers or the distributor ends both.
	writing, within := errgroup.WithContext(ctx)
	d.writing = writing
	writing.Go(func() error { return d.distribute(within, records) })
	if err := writing.Wait(); err != nil {
		return nil, err
	}

	for _, w := range t.loaders.open {
		if err := w.tx.do(func() error { return w.table.tx.Check(ctx) }); err != nil {
			return nil, err
		}
	}
	return &d.skipped, nil
}

// distributor reads a table's spool file, and gives each batch of its slice to an idle writer.
type distributor struct {
	table             *mirrorTable
	maxRows, maxBytes int // of a batch

	pace    *pace
	spare   []*copyWriter    // the writers that the pace leaves unused
	idle    chan *copyWriter // the others, unless they are writing
	writing *errgroup.Group

	batch   buffer
	skipped skippedRows
}

func (d *distributor) distribute(ctx context.Context, records recordSource) error {
	err := records(ctx, func(c change) error {
		switch {
		case c.sequence != changecolumn.Copied: // the changes precede the slice
			d.skipped.keys.add(c)
		case d.skipped.includes(d.table, c.Key):
			d.skipped.exist = true
		default:
			d.batch.add(c.Op)
		}

		if len(d.batch.ops) >= d.maxRows || d.batch.bytes >= d.maxBytes {
			return d.flush(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.flush(ctx)
}

// flush waits for an idle writer, and starts it on d.batch.
func (d *distributor) flush(ctx context.Context) error {
	if len(d.batch.ops) == 0 {
		return nil
	}
	w, err := d.nextWriter(ctx)
	if err != nil {
		return err
	}

	w.batch, d.batch = d.batch, w.batch
	d.batch.reset()
	w.timing = timing{writers: d.pace.writers, bytes: w.batch.bytes}
	d.writing.Go(func() error {
		began := time.Now()
		if err := w.insert(ctx, w.batch.ops); err != nil {
			return err
		}
		w.timing.took = time.Since(began)
		d.idle <- w
		return nil
	})
	return nil
}

// nextWriter waits for an idle writer. It keeps as many in use as the pace allows.
func (d *distributor) nextWriter(ctx context.Context) (*copyWriter, error) {
	inUse := func() int { return cap(d.idle) - len(d.spare) }
	for {
		for inUse() < d.pace.writers {
			d.idle <- d.spare[0]
			d.spare = d.spare[1:]
		}

		select {
		case w := <-d.idle:
			d.pace.observe(w.timing)
			w.timing = timing{}
			if inUse() <= d.pace.writers {
				return w, nil
			}
			d.spare = append(d.spare, w)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// skippedRows are the rows of a slice whose keys the run may change. Only the run's own transaction
// may write them, after those changes.
type skippedRows struct {
	keys  changedKeys
	exist bool
}

// includes takes the key of a copied row.
func (s *skippedRows) includes(t *mirrorTable, key Tuple) bool {
	return !s.keys.isEmpty() && s.keys.mayHave(t.fromBulk(Op{Key: key}).Key)
}

// upsertSkipped writes the rows that insertUnchanged has left out.
func (x *mirrorTx) upsertSkipped(ctx context.Context, t *mirrorTable, skipped *skippedRows) error {
	if !skipped.exist {
		return nil
	}

	rows := func(visit func(Op) error) error {
		return t.copiedRows(ctx)(func(op Op) error {
			if !skipped.includes(t, op.Key) {
				return nil
			}
			return visit(op)
		})
	}
	w := copyWriter{tx: x.liveTx, table: t}
	return t.sink.inBatches(rows, func(ops []Op) error { return w.upsert(ctx, ops) })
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
