package upsert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage"
)

// trial finds the rows that violate a table's constraints, before the run decides to commit. It
// applies rows in source order, in a transaction that is never committed. Constraints are not
// deferred and overwritten rows are not dropped, so a row's verdict does not depend on the batches.
type trial struct {
	applier
	pairs pairing // matches each update_before with its update_after, and calls decide
	seq   int64   // the number of the latest row, from 1

	busy      sync.Mutex // held during statements, once pings have started
	stopPings func()

	// undecided has the update_before rows that may still be paired, by Seq, as far as they fit in
	// memory. They have not been applied.
	undecided map[int64]Op
	bytes     int // the size of the rows in undecided

	// These describe the current batch.
	first    int64             // the Seq of its first row
	ops      []Op              // the operations to apply
	partners map[int64][]int64 // the update_before rows of each update_after, by Seq
	from     Tuple             // the current row's former key, if the row changes its key
}

var _ stage.Sifter = (*writer)(nil)

// Sift implements stage.Sifter for a SQLTable. It tries a batch's rows in the writer's trial, which
// the first call begins, and returns an error for each row that the server refuses.
func (w *writer) Sift(ctx context.Context, b *columnar.Batch) (refused []*format.DataError, err error) {
	p := part{encoding: w.encoding, ctx: ctx, marksUpdates: true}
	if err := p.Encode(b); err != nil {
		return nil, err
	}
	var rows []Op
	var kinds []rowKind
	for record := range p.out.All() {
		rows = append(rows, decodeOp(record))
		kinds = append(kinds, kindOf(record, true))
	}

	err = w.sink.guarded(ctx, func() (err error) {
		if w.trial == nil {
			err = w.beginTrial(ctx)
		}
		if err == nil && len(rows) > 0 {
			refused, err = w.trial.sift(ctx, rows, kinds)
		}
		return err
	})

	// No single row is at fault for such an error, so the run is aborted.
	if errors.Is(err, stage.ErrRejected) || errors.Is(err, stage.ErrRefused) {
		err = cause.Tag(fmt.Errorf("%v", err), stage.ErrRefused, stage.ErrUnpublishable)
	}
	return refused, err
}

// beginTrial starts the trial's transaction and sets w.trial. The writer ends it, also if a later
// step here fails.
func (w *writer) beginTrial(ctx context.Context) error {
	opened, err := w.sink.store.Table(ctx, w.encoding.Columns)
	if err != nil {
		return err
	}
	table, ok := opened.(SQLTable)
	if !ok {
		return stage.Refuse(fmt.Errorf("the %s backend has no constraints to check", w.sink.cfg.Backend))
	}

	tx, err := table.Begin(ctx, true)
	if err != nil {
		release(table)
		return err
	}

	t := &trial{
		applier:   applier{Traits: table.Traits(), table: table, tx: tx},
		undecided: map[int64]Op{},
		stopPings: func() {},
	}
	t.RowByRow = t.RowByRow || t.SelfReferencing // one statement might accept a child before its parent
	t.pairs = pairing{waiting: w.sink.newDiskMap(), decide: t.decide}
	w.trial = t

	// The rows of a replace must not collide with those that it will delete.
	if clearer, ok := tx.(Clearer); ok && w.sink.replaces() {
		if _, err := clearer.Clear(ctx); err != nil {
			return err
		}
	}

	// Check stops deferring the constraints. The pings start only after that statement.
	defer t.keepAlive()
	return tx.Check(ctx)
}

// ExpiringTx is a Tx whose server ends a trial that stays idle, in case its host is lost.
type ExpiringTx interface {
	// Heartbeat returns how often the transaction needs a statement.
	Heartbeat() time.Duration
}

// keepAlive starts to ping a server that ends idle transactions, so that the trial can wait for a
// slow source.
func (t *trial) keepAlive() {
	expiring, ok := t.tx.(ExpiringTx)
	if !ok {
		return
	}

	t.stopPings = retry.Every(context.Background(), expiring.Heartbeat(), func(ctx context.Context) {
		t.busy.Lock()
		defer t.busy.Unlock()
		_ = t.tx.Exec(context.WithoutCancel(ctx), "SELECT 1") // the next statement reports a lost connection
	})
}

// end rolls the trial back and frees its resources. t may be nil.
func (t *trial) end() {
	if t != nil {
		t.stopPings()
		t.tx.Rollback()
		t.pairs.waiting.close()
		release(t.table)
	}
}

// decide acts on the fate of the update_before with the row number before, whose partner is the row
// after, or 0. Without a partner, it is applied as a delete. If its update changes the key, it
// supplies the current row's former key.
func (t *trial) decide(before, after int64, f fate) {
	op, known := t.undecided[before]
	delete(t.undecided, before)
	t.bytes -= len(op.Key) + len(op.Values)
	t.partners[after] = append(t.partners[after], before)

	if known && f == alone {
		t.ops = append(t.ops, op)
	} else if f == moved {
		t.from = op.Key
	}
}

// collect turns a batch's rows into the operations in t.ops, in source order. It holds back each
// update_before until its fate is known.
func (t *trial) collect(ctx context.Context, rows []Op, kinds []rowKind) error {
	keys, err := identify(ctx, t.table, t.tx, rows)
	t.first = t.seq + 1
	t.ops = nil
	t.partners = map[int64][]int64{}

	for i, key := range keys {
		t.seq++
		t.from = nil
		t.pairs.next(kinds[i], key, t.seq) // may set t.from, through decide

		op := rows[i]
		op.Seq = t.seq
		op.From = t.from
		if kinds[i] != beforeRow {
			t.ops = append(t.ops, op)
			continue
		}

		// Even if memory is full, keep a row whose key the next row may need as its former key.
		hasRoom := len(t.undecided) < maxBatchRows && t.bytes < batchBytes
		partnerMayFollow := i+1 == len(rows) || kinds[i+1] == afterRow
		if hasRoom || partnerMayFollow {
			op.Key, op.Values = slices.Clone(op.Key), slices.Clone(op.Values)
			t.undecided[op.Seq] = op
			t.bytes += len(op.Key) + len(op.Values)
		}
	}

	slices.SortFunc(t.ops, bySeq)
	return cmp.Or(err, t.pairs.waiting.err)
}

func bySeq(a, b Op) int { return cmp.Compare(a.Seq, b.Seq) }

// sift applies one batch, and returns an error for each refused row, sorted by its number in the
// batch. The accepted rows stay in the transaction, so that later rows are checked against them.
func (t *trial) sift(ctx context.Context, rows []Op, kinds []rowKind) (refused []*format.DataError, err error) {
	t.busy.Lock()
	defer t.busy.Unlock()

	if err := t.collect(ctx, rows, kinds); err != nil {
		return nil, err
	}
	if err := t.number(ctx, t.ops); err != nil {
		return nil, err
	}

	report := func(seq int64, reason string) {
		refused = append(refused, &format.DataError{Offset: format.Unplaced, Row: seq - t.first + 1, Reason: advice.Plain(reason)})
	}
	err = t.inOrder(ctx, t.ops, func(op Op, refusal error) error {
		// An update_before from an earlier batch has already been accepted. The next row of its key
		// replaces it.
		if op.Seq < t.first {
			return nil
		}
		if err := t.retryAfterDeletes(ctx, op); err != errStillRefused {
			return err
		}

		// Both halves of an update are refused together. That is impossible if the update_before was
		// accepted with an earlier batch.
		for _, before := range t.partners[op.Seq] {
			if before < t.first {
				return &format.DataError{Offset: format.Unplaced, Row: op.Seq - t.first + 1, Reason: advice.Plain(refusal.Error()),
					Advice: advice.Plain("the row cannot be set aside, because its update_before alone would delete the key; correct it")}
			}
			report(before, "its update_after is "+refusal.Error())
		}
		report(op.Seq, refusal.Error())
		return nil
	})

	slices.SortFunc(refused, func(a, b *format.DataError) int { return cmp.Compare(a.Row, b.Row) })
	return refused, err
}

var errStillRefused = errors.New("the row is refused")

// retryAfterDeletes gives a refused operation another chance. The undecided update_before rows that
// precede it may turn out to be deletes, which could free a unique value, so it applies them as
// deletes and then op. If that does not help, it undoes them and returns errStillRefused.
func (t *trial) retryAfterDeletes(ctx context.Context, op Op) error {
	deletes := slices.SortedFunc(maps.Values(t.undecided), bySeq)
	deletes = slices.DeleteFunc(deletes, func(before Op) bool { return before.Seq > op.Seq })
	if len(deletes) == 0 {
		return errStillRefused
	}

	err := t.try(ctx, "step", func() error { return t.writeAll(ctx, [][]Op{deletes, {op}}, Separately) })
	if errors.Is(err, stage.ErrRejected) {
		return errStillRefused
	}

	for _, before := range deletes {
		delete(t.undecided, before.Seq)
		t.bytes -= len(before.Key) + len(before.Values)
	}
	return err
}
