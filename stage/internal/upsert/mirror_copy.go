package upsert

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// BulkInserter is a MirrorTx with a faster way to add rows whose keys are absent. types has each field's
// BulkType if the rows are in that form, and is nil otherwise.
type BulkInserter interface {
	// InsertBulk returns stage.ErrRejected if a key exists, or the table does not take the rows this way.
	InsertBulk(ctx context.Context, ops []Op, types []string) error
	// FromBulk returns an operation as Field.Encode would have made it. It may be called at any time.
	FromBulk(op Op, types []string) Op
	// KeepIdenticalRows makes the following upserts skip the rows that already have their values.
	KeepIdenticalRows()
}

// bulkTypes returns the BulkType of each field, or nil unless all have one.
func bulkTypes(fields []Field) (types []string) {
	for _, f := range fields {
		if f.EncodeBulk == nil {
			return nil
		}
		types = append(types, f.BulkType)
	}
	return types
}

// bulkBackoff decides which batches of a copy to try in bulk. A refused batch leaves dead rows and an
// error in the server's log. If all are refused, the attempts grow only with the logarithm of their
// number. If few are, nearly all others are tried.
type bulkBackoff struct {
	pause int // the batches to skip after the next refusal
	skip  int // the batches to skip now
}

// try calls insert unless it is pausing, and reports whether that has inserted the batch. A refusal
// is not an error.
func (b *bulkBackoff) try(insert func() error) (inserted bool, _ error) {
	if b.skip > 0 {
		b.skip--
		return false, nil
	}

	err := insert()
	if errors.Is(err, stage.ErrRejected) {
		b.skip = b.pause
		b.pause = 4 * (b.pause + 1)
		return false, nil
	}

	b.pause = max(0, b.pause-1)
	return err == nil, err
}

// insertCopy writes the rows of a copy, or of one slice of it, to a mirror that may have some of
// their keys.
func (x *mirrorTx) insertCopy(ctx context.Context, t *mirrorTable) error {
	if t.skipped != nil {
		return x.upsertSkipped(ctx, t, t.skipped)
	}

	rows := t.copiedRows(ctx)

	// Rows that refer to each other may have to be sorted, which insertRows does.
	if len(t.applier.SelfReferences) > 0 {
		t.keepIdenticalRows()
		converted := func(visit func(Op) error) error {
			return rows(func(op Op) error { return visit(t.fromBulk(op)) })
		}
		return t.sink.insertRows(ctx, &t.applier, converted, x.do)
	}

	if t.connections > 1 {
		return x.insertInParallel(ctx, t)
	}

	w := copyWriter{tx: x.liveTx, table: t}
	return t.sink.inBatches(rows, func(ops []Op) error { return w.insert(ctx, ops) })
}

// copyWriter writes batches of a table's copy in one transaction.
type copyWriter struct {
	tx      *liveTx
	table   *mirrorTable
	backoff bulkBackoff
	batch   buffer // what a distributor has given it
	timing  timing // of that batch
}

// insert writes rows whose keys are probably absent. If it cannot insert them in bulk, it upserts them,
// which also finds a row at fault.
func (w *copyWriter) insert(ctx context.Context, ops []Op) error {
	t := w.table
	bulk, hasBulk := t.tx.(BulkInserter)
	if !hasBulk || slices.ContainsFunc(ops, func(op Op) bool { return op.Delete }) {
		return w.upsert(ctx, ops)
	}

	insertBulk := func() error {
		return t.applier.try(ctx, "bulk", func() error { return bulk.InsertBulk(ctx, ops, t.bulkTypes) })
	}
	inserted, err := w.backoff.try(func() error { return w.tx.do(insertBulk) })
	if inserted || err != nil {
		return err
	}
	return w.upsert(ctx, ops)
}

// upsert writes rows whose keys may exist.
func (w *copyWriter) upsert(ctx context.Context, ops []Op) error {
	for i := range ops {
		ops[i] = w.table.fromBulk(ops[i])
	}
	new(buffer).numberByBytes(ops)

	return w.tx.do(func() error {
		w.table.keepIdenticalRows()
		return w.table.applier.apply(ctx, ops)
	})
}

// release frees the writer's prepared statements.
func (w *copyWriter) release() {
	_ = w.tx.do(w.table.close) // a spool file is only read, so no data can be lost
}

// fromBulk returns a copied row in the form of a change.
func (t *mirrorTable) fromBulk(op Op) Op {
	if bulk, ok := t.tx.(BulkInserter); ok {
		return bulk.FromBulk(op, t.bulkTypes)
	}
	return op
}

func (t *mirrorTable) keepIdenticalRows() {
	if bulk, ok := t.tx.(BulkInserter); ok {
		bulk.KeepIdenticalRows()
	}
}

// readRecords visits all records of the table's spool file, each with its number in Seq.
func (t *mirrorTable) readRecords(ctx context.Context, visit func(change) error) error {
	file, err := t.sink.spool.Open(ctx, t.handle)
	if err != nil {
		return err
	}
	defer file.Close()

	return visitChanges(file, visit)
}

// visitChanges visits all records of a spool file, each with its number in Seq.
func visitChanges(file *spool.Reader, visit func(change) error) error {
	for seq := int64(1); ; seq++ {
		record, err := file.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		c := decodeChange(record)
		c.Seq = seq
		if err := visit(c); err != nil {
			return err
		}
	}
}

// copiedRows returns the rows of the table's copy, without the log's changes that are in the same
// spool file.
func (t *mirrorTable) copiedRows(ctx context.Context) opSource {
	return func(visit func(Op) error) error {
		return t.readRecords(ctx, func(c change) error {
			if c.sequence != changecolumn.Copied {
				return nil
			}
			return visit(c.Op)
		})
	}
}
