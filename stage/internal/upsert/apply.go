package upsert

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/stage"
)

// Apply implements Table.Apply for a SQL table. The result is that of one statement per operation,
// if those would succeed.
func Apply(ctx context.Context, table SQLTable, b Batch) error {
	err := transact(ctx, table, b, (*applier).quickly)
	if errors.Is(err, stage.ErrRejected) {
		err = transact(ctx, table, b, (*applier).carefully)
	}
	return err
}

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
	if swap, changed := b.amend(a.counts); err == nil && changed {
		err = tx.Swap(ctx, swap)
	}
	if err != nil {
		return err
	}
	return tx.Commit(ctx, b.Completed)
}

// applier writes operations in a transaction.
type applier struct {
	Traits
	table  SQLTable
	tx     Tx
	counts stage.Changes // corrections for the operations that had no effect
}

func isViolation(err error) bool {
	_, ok := errors.AsType[*stage.Violation](err)
	return ok
}

// apply is Apply for a batch that shares its transaction with others.
func (a *applier) apply(ctx context.Context, ops []Op) error {
	if err := a.attempt(ctx, func() error { return a.quickly(ctx, ops) }); !errors.Is(err, stage.ErrRejected) {
		return err
	}
	return a.carefully(ctx, ops)
}

// quickly nets and reorders as far as that cannot change the result.
func (a *applier) quickly(ctx context.Context, ops []Op) error {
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

// carefully tries source order, and then only the last operation of each key, which can succeed where
// the intermediate states are invalid.
func (a *applier) carefully(ctx context.Context, ops []Op) error {
	if err := a.number(ctx, ops); err != nil {
		return err
	}
	inOrder := func() error { return a.inOrder(ctx, ops, a.skipOverwritten(ops)) }
	refusal := a.attempt(ctx, inOrder)
	if !errors.Is(refusal, stage.ErrRejected) || !a.Keyed {
		return refusal
	}
	if a.Version == 0 {
		err := a.attempt(ctx, func() error { return a.writeAll(ctx, a.lastSteps(ops), Merged) })
		if !errors.Is(err, stage.ErrRejected) {
			return err
		}
	}
	// Source order may have failed only because a row precedes the one that it refers to.
	if len(a.SelfReferences) > 0 && !slices.ContainsFunc(ops, changesKey) && len(netted(nil, ops, false)) == len(ops) {
		inOrder = func() error { return a.writeParentsFirst(ctx, ops) }
		if refusal = a.attempt(ctx, inOrder); !errors.Is(refusal, stage.ErrRejected) {
			return refusal
		}
	}
	if v, ok := errors.AsType[*stage.Violation](refusal); !ok || v.Seq != 0 {
		return refusal
	}
	if err := a.tx.Check(ctx); err != nil { // so that a deferred constraint fails at a row
		return err
	}
	return a.attempt(ctx, inOrder)
}

// number gives equal ids to the keys that the server treats as equal.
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

func (a *applier) quickSteps(ops []Op) [][]Op {
	switch {
	case !a.Keyed || a.Ordered:
		return a.orderedSteps(ops)
	case a.Version != 0:
		return regroup(ops)
	}
	return regroup(netted(nil, ops, true))
}

func (a *applier) orderedSteps(ops []Op) [][]Op {
	switch {
	case a.RowByRow:
		return slices.Collect(slices.Chunk(ops, 1))
	case !a.Keyed:
		return [][]Op{ops}
	}
	return stretches(ops)
}

// splitMoves is withoutMoves for operations that will be written.
func (a *applier) splitMoves(ops []Op) []Op {
	simple := withoutMoves(ops)
	a.counts.Reinserted += int64(len(simple) - len(ops))
	return simple
}

func (a *applier) lastSteps(ops []Op) [][]Op {
	last := netted(nil, a.splitMoves(ops), false)
	if a.SelfReferencing {
		return stretches(last)
	}
	deletes, upserts := Split(last)
	return [][]Op{deletes, upserts}
}

// attempt is try for all of a batch.
func (a *applier) attempt(ctx context.Context, write func() error) error {
	return a.try(ctx, "batch", func() error {
		if err := write(); err != nil {
			return err
		}
		return a.tx.Check(ctx)
	})
}

// try undoes write if the server rejects it.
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

// skipOverwritten returns a handler for inOrder that tolerates an operation whose key has a later one.
func (a *applier) skipOverwritten(ops []Op) func(Op, error) error {
	last := map[int32]int64{}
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
		if err := a.bisect(ctx, step, refused); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) bisect(ctx context.Context, ops []Op, refused func(Op, error) error) error {
	err := a.try(ctx, "step", func() error { return a.write(ctx, ops, Separately) })
	if errors.Is(err, stage.ErrRejected) && changesKey(ops[0]) { // the new key exists, or the old one cannot be updated
		err = a.try(ctx, "step", func() error { return a.writeAll(ctx, stretches(a.splitMoves(ops)), Separately) })
	}
	switch {
	case !isViolation(err):
		return err
	case len(ops) == 1:
		return refused(ops[0], err)
	}
	if err := a.bisect(ctx, ops[:len(ops)/2], refused); err != nil {
		return err
	}
	return a.bisect(ctx, ops[len(ops)/2:], refused)
}

func (a *applier) writeAll(ctx context.Context, steps [][]Op, form Form) error {
	for _, step := range steps {
		if err := a.write(ctx, step, form); err != nil {
			return err
		}
	}
	return nil
}

// write executes operations of one kind.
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
	if ops, err = a.tx.Move(ctx, ops); err != nil {
		return err
	}
	for i := range ops {
		ops[i].From = nil
	}
	return a.write(ctx, ops, form)
}

// delete executes deletes. Of missing keys, only those count that the server has deleted.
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
