package upsert

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// fate says what becomes of an update_before. A changelog describes an update as two rows: an
// update_before with the old key, and an update_after with the new row.
type fate int64

const (
	alone  fate = iota // it has no partner, and deletes its key
	paired             // another row of its key makes it redundant
	moved              // the next row gives its row a new key
)

// pairing matches each update_before with an update_after: the next row of the same key, or else the
// row that directly follows. The first rule prevails, so that "before 1, before 2, after 1, after 2"
// changes no key.
type pairing struct {
	// waiting maps a key to the row number of its update_before, if the following row did not
	// complete the pair.
	waiting *diskMap
	count   int64 // the number of waiting rows

	// decide receives the row number of an update_before, that of its partner or 0, and its fate. It
	// is not called for the rows that are still undecided at the end.
	decide func(before, after int64, f fate)

	// If the previous row is an update_before, these are its key and row number. Otherwise lastSeq
	// is 0.
	lastKey []byte
	lastSeq int64
}

// next takes the next row, whose number is seq, and calls decide for each update_before that this
// row settles. key must be equal for rows that the server treats as having the same key.
func (p *pairing) next(kind rowKind, key []byte, seq int64) {
	last := p.lastSeq
	p.lastSeq = 0
	adjacent := last != 0 && last+1 == seq
	isUpsert := kind != deleteRow && kind != beforeRow
	sameKey := adjacent && isUpsert && bytes.Equal(key, p.lastKey)

	// If the previous row is an update_before, settle it or let it wait.
	switch {
	case last == 0:
	case sameKey:
		p.decide(last, seq, paired)
	case adjacent && kind == afterRow && p.waitingFor(key) == 0:
		p.decide(last, seq, moved)
	case p.waitingFor(p.lastKey) != 0:
		// An earlier update_before of the same key is waiting, so this one adds nothing.
		p.decide(last, 0, paired)
	default:
		p.waiting.set(p.lastKey, last)
		p.count++
	}

	if kind == beforeRow {
		p.lastKey, p.lastSeq = append(p.lastKey[:0], key...), seq
		return
	}

	// Any other row settles the update_before that waits for its key.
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

// waitingFor returns the row number of the update_before that waits for a row of key, or 0.
func (p *pairing) waitingFor(key []byte) int64 {
	if p.count == 0 {
		return 0
	}
	return p.waiting.get(key)
}

// open reports whether an update_before is undecided.
func (p *pairing) open() bool { return p.lastSeq != 0 || p.count > 0 }

// identify returns a value for each operation that is equal for keys that the server treats as
// equal, such as "a" and "A" under a case-insensitive collation. It asks by, a table or transaction,
// if that is an Identifier and the table's keys are not exact. Otherwise it returns the keys' bytes.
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

// fateOf returns the fate of the update_before with the row number seq, which is not directly
// followed by an upsert of its key. Its partner may be anywhere, so the first call reads the whole
// run.
func (p *publisher) fateOf(ctx context.Context, seq int64) (fate, error) {
	if p.fates == nil {
		p.fates = p.sink.newDiskMap()

		// Pairing may use the table, whose calls must not overlap.
		if err := p.wait(); err != nil {
			return 0, err
		}
		if err := p.pairAll(ctx); err != nil {
			return 0, err
		}
	}

	return fate(p.fates.get(numberKey(0, seq))), p.fates.err
}

// pairAll pairs the rows of the whole run, and stores the results in p.fates. It also reads the rows
// that are already applied, because an update_before among them may be the partner of a later row.
func (p *publisher) pairAll(ctx context.Context) error {
	var rows buffer
	var kinds []rowKind
	pairs := pairing{waiting: p.sink.newDiskMap(), decide: func(before, after int64, f fate) {
		// An absent entry means alone, and fateOf is never asked about an obvious pair.
		obvious := after == before+1 && sameSpelling(rows.ops, before)
		if f != alone && !obvious {
			p.fates.set(numberKey(0, before), int64(f))
		}
	}}
	defer pairs.waiting.close()

	// Rows are paired in batches, because identifying their keys may take a request.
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

		err := p.readKinds(loading.Uncounted(ctx), f, 0, func(kind rowKind, op Op) error {
			seq++
			rows.add(Op{Key: op.Key, Seq: seq})
			kinds = append(kinds, kind)
			if len(kinds) < maxBatchRows/10 && rows.bytes < batchBytes {
				return nil
			}
			return flush()
		})

		// A file that is lost after it was applied is not rebuilt, so do without it.
		lostAfterApplying := i < p.File && errors.Is(err, spool.ErrLost)
		if err != nil && !lostAfterApplying {
			return err
		}
	}
	return flush()
}

// sameSpelling reports whether ops has the row with the number seq, and its key has the same bytes
// as that of the next row. That row must not be the last of ops.
func sameSpelling(ops []Op, seq int64) bool {
	i, found := slices.BinarySearchFunc(ops, seq, func(op Op, seq int64) int { return cmp.Compare(op.Seq, seq) })
	return found && bytes.Equal(ops[i].Key, ops[i+1].Key)
}

// identify returns a value for each operation that is equal for equal keys. If a SQL server has to
// compare the keys, it does so in a transaction of its own.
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

// readKinds visits the rows of a spool file with their kinds, leaving out the first skip rows. It
// returns spool.ErrLost if the publisher has no handle for the file.
func (p *publisher) readKinds(ctx context.Context, f File, skip int64, visit func(rowKind, Op) error) error {
	h, ok := p.handles[f]
	if !ok {
		return spool.ErrLost
	}

	marked := marksUpdates(h)
	return p.sink.read(ctx, h, skip, func(record []byte) error { return visit(kindOf(record, marked), decodeOp(record)) })
}

// marksUpdates reports whether a spool file distinguishes update_after from insert. The files of
// older releases do not.
func marksUpdates(h runstate.Handle) bool {
	p, err := decodePayload(h)
	return err == nil && p.MarksUpdates
}

var _ stage.Pairer = (*writer)(nil)

// InPair implements stage.Pairer. It reports whether an update_before may still get its partner.
// Keys are compared by their bytes and not by the server, so it may stay true for too long.
func (w *writer) InPair() bool { return w.pairs.open() }

// track passes the rows of an appended part to the writer's pairing, so that InPair can answer.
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
