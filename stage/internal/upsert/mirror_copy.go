package upsert

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/stage"
)

// BulkInserter is a MirrorTx with a faster way to add rows whose keys are absent. types has each field's
// BulkType if the rows are in that form, and is nil otherwise.
type BulkInserter interface {
	// InsertBulk returns stage.ErrRejected if a key exists, or the table does not take the rows this way.
	InsertBulk(ctx context.Context, ops []Op, types []string) error
	// FromBulk returns an operation as Field.Encode would have made it.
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
// their keys. It upserts the batches that it cannot insert in bulk, which also finds a row at fault.
func (x *mirrorTx) insertCopy(ctx context.Context, t *mirrorTable) error {
	a := &t.applier
	rows := t.copiedRows(ctx)
	bulk, hasBulk := t.tx.(BulkInserter)
	if !hasBulk {
		return t.sink.insertRows(ctx, a, rows, x.do)
	}
	bulk.KeepIdenticalRows()

	// Rows that refer to each other may have to be sorted, which insertRows does.
	if len(a.SelfReferences) > 0 {
		converted := func(visit func(Op) error) error {
			return rows(func(op Op) error { return visit(bulk.FromBulk(op, t.bulkTypes)) })
		}
		return t.sink.insertRows(ctx, a, converted, x.do)
	}

	var backoff bulkBackoff
	insert := func(ops []Op) error {
		if !slices.ContainsFunc(ops, func(op Op) bool { return op.Delete }) {
			inserted, err := backoff.try(func() error {
				return a.try(ctx, "bulk", func() error { return bulk.InsertBulk(ctx, ops, t.bulkTypes) })
			})
			if inserted || err != nil {
				return err
			}
		}

		for i := range ops {
			ops[i] = bulk.FromBulk(ops[i], t.bulkTypes)
		}
		new(buffer).numberByBytes(ops)
		return a.apply(ctx, ops)
	}

	return t.sink.inBatches(rows, func(ops []Op) error {
		return x.do(func() error { return insert(ops) })
	})
}

// copiedRows returns the rows of the table's copy, without the log's changes that are in the same
// spool file.
func (t *mirrorTable) copiedRows(ctx context.Context) opSource {
	return func(visit func(Op) error) error {
		var seq int64
		return t.sink.read(ctx, t.handle, 0, func(record []byte) error {
			c := decodeChange(record)
			seq++
			if c.sequence != changecolumn.Copied {
				return nil
			}
			c.Seq = seq
			return visit(c.Op)
		})
	}
}
