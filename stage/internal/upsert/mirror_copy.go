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

// insertCopy writes the rows of a copy, a full read of the source table, to its mirror. It inserts
// them in bulk until a batch is refused, and upserts the rest, which also finds the row at fault.
func (x *mirrorTx) insertCopy(ctx context.Context, t *mirrorTable) error {
	a := &t.applier
	rows := t.copiedRows(ctx)
	bulk, inBulk := t.tx.(BulkInserter)
	if !inBulk {
		return t.sink.insertRows(ctx, a, rows, x.do)
	}

	// Rows that refer to each other may have to be sorted, which insertRows does.
	if len(a.SelfReferences) > 0 {
		converted := func(visit func(Op) error) error {
			return rows(func(op Op) error { return visit(bulk.FromBulk(op, t.bulkTypes)) })
		}
		return t.sink.insertRows(ctx, a, converted, x.do)
	}

	insert := func(ops []Op) error {
		if inBulk && !slices.ContainsFunc(ops, func(op Op) bool { return op.Delete }) {
			err := a.try(ctx, "bulk", func() error { return bulk.InsertBulk(ctx, ops, t.bulkTypes) })
			if !errors.Is(err, stage.ErrRejected) {
				return err
			}
			inBulk = false
		}

		for i := range ops {
			ops[i] = bulk.FromBulk(ops[i], t.bulkTypes)
			ops[i].id = int32(i) // the keys of a copy are distinct
		}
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
