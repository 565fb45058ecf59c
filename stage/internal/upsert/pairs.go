package upsert

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// fate is the result of pairing an update_before.
type fate int64

const (
	alone  fate = iota // it deletes its key
	paired             // another row of its key makes it redundant
	moved              // the next row changes its key
)

// pairing matches each update_before with an update_after: the next row of its key, or else the row
// that follows it. The first rule prevails, so that "before 1, before 2, after 1, after 2" changes no key.
type pairing struct {
	waiting *diskMap // the Seq of a key's update_before that the following row did not complete
	count   int64    // of those
	decide  func(before, after int64, f fate)

	lastKey []byte
	lastSeq int64 // of the previous row if it is an update_before, otherwise 0
}

// next takes a row. key is equal for rows that the server treats as having the same key.
func (p *pairing) next(kind rowKind, key []byte, seq int64) {
	last := p.lastSeq
	p.lastSeq = 0
	adjacent := last != 0 && last+1 == seq
	isUpsert := kind != deleteRow && kind != beforeRow
	sameKey := adjacent && isUpsert && bytes.Equal(key, p.lastKey)
	switch {
	case last == 0:
	case sameKey:
		p.decide(last, seq, paired)
	case adjacent && kind == afterRow && p.waitingFor(key) == 0:
		p.decide(last, seq, moved)
	case p.waitingFor(p.lastKey) != 0:
		p.decide(last, 0, paired)
	default:
		p.waiting.set(p.lastKey, last)
		p.count++
	}
	if kind == beforeRow {
		p.lastKey, p.lastSeq = append(p.lastKey[:0], key...), seq
		return
	}
	before := p.waitingFor(key)
	if before == 0 {
		return
	}
	p.waiting.set(key, 0)
	p.count--
	if kind == afterRow || kind == unmarkedRow || sameKey {
		p.decide(before, seq, paired)
	} else {
		p.decide(before, 0, alone)
	}
}

func (p *pairing) waitingFor(key []byte) int64 {
	if p.count == 0 {
		return 0
	}
	return p.waiting.get(key)
}

// open reports whether an update_before is undecided.
func (p *pairing) open() bool { return p.lastSeq != 0 || p.count > 0 }

// identify returns a value for each operation that is equal for equal keys.
func identify(ctx context.Context, table Table, by any, ops []Op) ([][]byte, error) {
	if identifier, ok := by.(Identifier); ok && !table.ExactKeys() && len(ops) > 0 {
		return identifier.Identify(ctx, ops)
	}
	keys := make([][]byte, len(ops))
	for i, op := range ops {
		keys[i] = op.Key
	}
	return keys, nil
}

// fateOf decides about an update_before that is not directly followed by an upsert of its key. The
// first call reads the whole run.
func (p *publisher) fateOf(ctx context.Context, seq int64) (fate, error) {
	if p.fates == nil {
		p.fates = p.sink.newDiskMap()
		if err := p.wait(); err != nil {
			return 0, err
		}
		if err := p.pairAll(ctx); err != nil {
			return 0, err
		}
	}
	return fate(p.fates.get(numberKey(0, seq))), p.fates.err
}

// pairAll also reads the rows that are applied, because their update_before may claim a later row.
func (p *publisher) pairAll(ctx context.Context) error {
	var rows buffer
	var kinds []rowKind
	pairs := pairing{waiting: p.sink.newDiskMap(), decide: func(before, after int64, f fate) {
		obvious := after == before+1 && sameSpelling(rows.ops, before)
		if f != alone && !obvious {
			p.fates.set(numberKey(0, before), int64(f))
		}
	}}
	defer pairs.waiting.close()
	flush := func() error {
		keys, err := p.identify(ctx, rows.ops)
		for i, key := range keys {
			pairs.next(kinds[i], key, rows.ops[i].Seq)
		}
		rows.reset()
		kinds = kinds[:0]
		return cmp.Or(err, pairs.waiting.err, ctx.Err())
	}
	var rowsSoFar int64
	for i, f := range p.files {
		seq := rowsSoFar
		rowsSoFar += f.Rows
		if slices.Contains(p.Fenced, f.Name) {
			continue
		}
		err := p.readKinds(ctx, f, 0, func(kind rowKind, op Op) error {
			seq++
			rows.add(Op{Key: op.Key, Seq: seq})
			kinds = append(kinds, kind)
			if len(kinds) < maxBatchRows/10 && rows.bytes < batchBytes {
				return nil
			}
			return flush()
		})
		lostAfterApplying := i < p.File && errors.Is(err, spool.ErrLost)
		if err != nil && !lostAfterApplying {
			return err
		}
	}
	return flush()
}

// sameSpelling reports whether the row seq of ops and the next one have the same bytes as their key.
func sameSpelling(ops []Op, seq int64) bool {
	i, found := slices.BinarySearchFunc(ops, seq, func(op Op, seq int64) int { return cmp.Compare(op.Seq, seq) })
	return found && bytes.Equal(ops[i].Key, ops[i+1].Key)
}

func (p *publisher) identify(ctx context.Context, ops []Op) ([][]byte, error) {
	table, ok := p.table.(SQLTable)
	if !ok || table.ExactKeys() {
		return identify(ctx, p.table, p.table, ops)
	}
	tx, err := table.Begin(ctx, false)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	return identify(ctx, table, tx, ops)
}

// readKinds visits the rows of a file after the first skip.
func (p *publisher) readKinds(ctx context.Context, f File, skip int64, visit func(rowKind, Op) error) error {
	h, ok := p.handles[f]
	if !ok {
		return spool.ErrLost
	}
	marked := marksUpdates(h)
	return p.sink.read(ctx, h, skip, func(record []byte) error { return visit(kindOf(record, marked), decodeOp(record)) })
}

// marksUpdates reports whether a spool file tells update_after from insert. Older releases' do not.
func marksUpdates(h runstate.Handle) bool {
	p, err := decodePayload(h)
	return err == nil && p.MarksUpdates
}

var _ stage.Pairer = (*writer)(nil)

// InPair implements stage.Pairer. Keys are compared by their bytes, so it may be true for too long.
func (w *writer) InPair() bool { return w.pairs.open() }

// track follows the pairs of an appended part.
func (w *writer) track(p *part) error {
	if !p.hasBefore && !w.pairs.open() {
		return nil
	}
	if w.pairs.waiting == nil {
		w.pairs = pairing{waiting: w.sink.newDiskMap(), decide: func(int64, int64, fate) {}}
	}
	for record := range p.out.All() {
		w.tracked++
		w.pairs.next(kindOf(record, true), decodeOp(record).Key, w.tracked)
	}
	return w.pairs.waiting.err
}
