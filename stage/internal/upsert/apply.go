package upsert

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sift"
)

// Apply implements Table.Apply for a SQL table. The result is that of one statement per operation,
// if those would succeed. It first tries as few statements as possible. If the server rejects them,
// a second transaction tries slower ways, which also find the row at fault.
func Apply(ctx context.Context, table SQLTable, b Batch) error {
	err := transact(ctx, table, b, (*applier).quickly)
	if errors.Is(err, stage.ErrRejected) {
		err = transact(ctx, table, b, (*applier).carefully)
	}
	return err
}

// transact applies a batch with the given method of applier, in one transaction that also advances
// the run's receipt, the metadata record of its progress.
func transact(ctx context.Context, table SQLTable, b Batch, write func(*applier, context.Context, []Op) error) error {
	tx, err := table.Begin(ctx, false)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	a := applier{Traits: table.Traits(), table: table, tx: tx}
	if err = tx.Swap(ctx, b.Receipt); err == nil && len(b.Rows) > 0 {
		err = write(&a, ctx, b.Rows)
	}

	// The receipt counts every operation as applied. Correct it for those that had another effect.
	if swap, changed := b.amend(a.counts); err == nil && changed {
		err = tx.Swap(ctx, swap)
	}
	if err != nil {
		return err
	}

	return tx.Commit(ctx, b.Completed)
}

// applier writes operations in a transaction. It divides them into steps: lists of operations of one
// kind (deletes, changes of a key, or upserts) that one call of the Tx can write.
type applier struct {
	Traits
	table  SQLTable
	tx     Tx
	counts stage.Changes // corrections to the receipt, as for operations that had no effect
}

// isViolation reports whether the server has rejected a statement because of one of its rows.
func isViolation(err error) bool {
	_, ok := errors.AsType[*stage.Violation](err)
	return ok
}

// apply writes a batch that shares its transaction with others. Like Apply, it tries the quick way
// first, but undoes that with a savepoint.
func (a *applier) apply(ctx context.Context, ops []Op) error {
	if err := a.attempt(ctx, func() error { return a.quickly(ctx, ops) }); !errors.Is(err, stage.ErrRejected) {
		return err
	}
	return a.carefully(ctx, ops)
}

// quickly writes the operations in few statements. It nets them, which drops those that a later one
// overwrites, and reorders them, as far as that cannot change the result.
func (a *applier) quickly(ctx context.Context, ops []Op) error {
	// The caller has numbered the keys, but the server may treat further keys as equal. That does
	// not matter for plain upserts that it applies in order anyway.
	if !a.table.ExactKeys() {
		removesKey := func(op Op) bool { return op.Delete || changesKey(op) }
		serverKeepsOrder := a.Sequential && !a.Ordered && !slices.ContainsFunc(ops, removesKey)
		if !serverKeepsOrder {
			if err := a.number(ctx, ops); err != nil {
				return err
			}
		}
	}

	return a.writeAll(ctx, a.quickSteps(ops), Fastest)
}

// carefully writes a batch that the server has rejected. It tries source order, then only the last
// operation of each key, and then referenced rows first. If all fail, it returns a stage.Violation
// with the row at fault, where one can be found.
func (a *applier) carefully(ctx context.Context, ops []Op) error {
	if err := a.number(ctx, ops); err != nil {
		return err
	}

	inOrder := func() error { return a.inOrder(ctx, ops, a.skipOverwritten(ops)) }
	refusal := a.attempt(ctx, inOrder)
	if !errors.Is(refusal, stage.ErrRejected) || !a.Keyed {
		return refusal
	}

	// The last operations alone can succeed where the intermediate states are invalid. With a
	// version column, however, the last operation need not be the one that wins.
	if a.Version == 0 {
		err := a.attempt(ctx, func() error { return a.writeAll(ctx, a.lastSteps(ops), Merged) })
		if !errors.Is(err, stage.ErrRejected) {
			return err
		}
	}

	// Source order may have failed only because a row precedes the one that it refers to. The rows
	// can be sorted if no key changes or occurs twice.
	if len(a.SelfReferences) > 0 && !slices.ContainsFunc(ops, changesKey) && len(netted(nil, ops, false)) == len(ops) {
		inOrder = func() error { return a.writeParentsFirst(ctx, ops) }
		if refusal = a.attempt(ctx, inOrder); !errors.Is(refusal, stage.ErrRejected) {
			return refusal
		}
	}

	if v, ok := errors.AsType[*stage.Violation](refusal); !ok || v.Seq != 0 {
		return refusal
	}

	// The violation names no row. Stop deferring constraints and try again, so that a deferred
	// constraint fails at the row that violates it.
	if err := a.tx.Check(ctx); err != nil {
		return err
	}
	return a.attempt(ctx, inOrder)
}

// number sets the IDs of the operations, so that keys that the server treats as equal have equal
// IDs.
func (a *applier) number(ctx context.Context, ops []Op) error {
	if !a.Keyed {
		return nil
	}

	simple := withoutMoves(ops)
	keys, err := identify(ctx, a.table, a.tx, simple)
	if err == nil {
		new(buffer).number(simple, func(i int) []byte { return keys[i] })
		numberMoves(ops, simple)
	}
	return err
}

// quickSteps divides numbered operations into as few steps as the table allows. With a version
// column, none is dropped, because only the server can tell which one wins.
func (a *applier) quickSteps(ops []Op) [][]Op {
	switch {
	case !a.Keyed || a.Ordered:
		return a.orderedSteps(ops)
	case a.Version != 0:
		return regroup(ops)
	}
	return regroup(netted(nil, ops, true))
}

// orderedSteps divides numbered operations into steps that keep all of them in source order.
func (a *applier) orderedSteps(ops []Op) [][]Op {
	switch {
	case a.RowByRow:
		return slices.Collect(slices.Chunk(ops, 1))
	case !a.Keyed:
		return [][]Op{ops}
	}
	return stretches(ops)
}

// splitMoves replaces each change of a key with a delete and an upsert, and counts it as reinserted.
func (a *applier) splitMoves(ops []Op) []Op {
	simple := withoutMoves(ops)
	a.counts.Reinserted += int64(len(simple) - len(ops))
	return simple
}

// lastSteps returns steps with only the last operation of each key. The deletes come first, unless
// the table's rows refer to each other, in which case the order is kept.
func (a *applier) lastSteps(ops []Op) [][]Op {
	last := netted(nil, a.splitMoves(ops), false)
	if a.SelfReferencing {
		return stretches(last)
	}
	deletes, upserts := Split(last)
	return [][]Op{deletes, upserts}
}

// attempt calls write for a whole batch, and then checks the deferred constraints. If the server
// rejects either, the batch is undone.
func (a *applier) attempt(ctx context.Context, write func() error) error {
	return a.try(ctx, "batch", func() error {
		if err := write(); err != nil {
			return err
		}
		return a.tx.Check(ctx)
	})
}

// try calls write inside a savepoint, and returns its error. If the server rejects the rows, try
// undoes their changes and counts, so that the transaction can go on.
func (a *applier) try(ctx context.Context, savepoint string, write func() error) error {
	if err := a.tx.Exec(ctx, "SAVEPOINT "+savepoint); err != nil {
		return err
	}

	counts := a.counts
	err := write()
	if errors.Is(err, stage.ErrRejected) {
		a.counts = counts
		if err := a.tx.Exec(ctx, "ROLLBACK TO SAVEPOINT "+savepoint); err != nil {
			return err
		}
	} else if err != nil {
		return err
	}

	if err := a.tx.Exec(ctx, "RELEASE SAVEPOINT "+savepoint); err != nil {
		return err
	}
	return err
}

// skipOverwritten returns a handler of refused operations for inOrder. It ignores a refusal if a
// later operation in ops overwrites the same key, and otherwise returns a stage.Violation with the
// row's number. It ignores none for a change of a key, or in a table with a version column.
func (a *applier) skipOverwritten(ops []Op) func(Op, error) error {
	last := map[int32]int64{} // the last row of each key ID
	if a.Keyed && a.Version == 0 {
		for _, op := range withoutMoves(ops) {
			last[op.id] = op.Seq
		}
	}

	return func(op Op, err error) error {
		if !changesKey(op) && last[op.id] > op.Seq {
			return nil
		}
		if op.Seq == 0 {
			return &stage.Violation{Seq: -1, Err: fmt.Errorf("delete a key that the export lacks: %w", errors.Unwrap(err))}
		}
		return &stage.Violation{Seq: op.Seq, Err: errors.Unwrap(err)}
	}
}

// inOrder writes operations in source order. It passes each one that the server refuses to refused,
// with its stage.Violation, and goes on unless that returns an error.
func (a *applier) inOrder(ctx context.Context, ops []Op, refused func(Op, error) error) error {
	for _, step := range a.orderedSteps(ops) {
		if err := a.sift(ctx, step, refused); err != nil {
			return err
		}
	}
	return nil
}

// sift writes one step, and passes the operations that violate a constraint to refused.
func (a *applier) sift(ctx context.Context, ops []Op, refused func(Op, error) error) error {
	try := func(ops []Op) (*sift.Refusal, error) {
		err := a.try(ctx, "step", func() error { return a.write(ctx, ops, Separately) })

		// A change of a key fails if the new key exists, or if the old one cannot be updated. Delete the
		// row and insert it again instead.
		if errors.Is(err, stage.ErrRejected) && changesKey(ops[0]) {
			err = a.try(ctx, "step", func() error { return a.writeAll(ctx, stretches(a.splitMoves(ops)), Separately) })
		}

		if isViolation(err) {
			return &sift.Refusal{Err: err}, nil
		}
		return nil, err
	}
	return sift.Rows(ops, try, refused)
}

// writeAll writes the steps in order, and stops at the first error.
func (a *applier) writeAll(ctx context.Context, steps [][]Op, form Form) error {
	for _, step := range steps {
		if err := a.write(ctx, step, form); err != nil {
			return err
		}
	}
	return nil
}

// write executes one step, without the operations whose version is older than their row's.
func (a *applier) write(ctx context.Context, ops []Op, form Form) (err error) {
	if ops, err = a.dropOutdated(ctx, ops); err != nil || len(ops) == 0 {
		return err
	}

	switch {
	case ops[0].Delete:
		return a.delete(ctx, ops)
	case !changesKey(ops[0]):
		return a.tx.Upsert(ctx, ops, form)
	}

	// The operations change keys. Those whose old key has no row become plain upserts.
	if ops, err = a.tx.Move(ctx, ops); err != nil {
		return err
	}
	for i := range ops {
		ops[i].From = nil
	}
	return a.write(ctx, ops, form)
}

// delete executes deletes. If they are for keys that the export lacks (delete_missing), it corrects
// the receipt to count only the rows that the server has really deleted, unless foreign keys connect
// the table's rows to each other.
func (a *applier) delete(ctx context.Context, ops []Op) error {
	deleted, err := a.tx.Delete(ctx, ops)
	if err != nil {
		return err
	}

	areMissingKeys := !slices.ContainsFunc(ops, func(op Op) bool { return op.Seq != 0 })
	mayCascade := len(a.Chains) > 0 // from one of these rows to another, which the count would omit
	if areMissingKeys && !mayCascade {
		a.counts.Missing -= int64(len(ops)) - deleted
	}
	return nil
}
