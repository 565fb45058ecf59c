package upsert

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"slices"
)

// To net operations is to drop those that a later operation of the same key overwrites. Operations
// are numbered first: equal keys get the same small ID, which can index a slice. A move is an upsert
// that changes its row's key, and a step is a list of operations that can be written together.

const (
	batchBytes   = 4 << 20 // the default size of a batch
	maxBatchRows = 100_000 // the limit of batch_rows, and of the entries that are kept in memory
)

// buffer holds copies of operations and reuses its memory.
type buffer struct {
	ops   []Op
	bytes int     // the total size of the operations' tuples
	arena []byte  // the memory of those tuples
	index []int32 // the hash table of number

	// combine, if set, makes net keep the first operation of each key instead of the last. It merges
	// the values of a later operation into those of the first, in place.
	combine func(earlier, later Tuple)
}

// reset empties the buffer. Its operations become invalid, because their memory is reused.
func (b *buffer) reset() {
	b.ops = b.ops[:0]
	b.bytes = 0
	b.arena = b.arena[:0]
}

// add appends a copy of op, including its tuples.
func (b *buffer) add(op Op) {
	size := len(op.Key) + len(op.Values) + len(op.From)
	b.bytes += size
	if len(b.arena)+size > cap(b.arena) { // earlier operations keep the old arena
		b.arena = make([]byte, 0, 2*b.bytes)
	}

	op.Key = b.copy(op.Key)
	op.Values = b.copy(op.Values)
	if op.From != nil {
		op.From = b.copy(op.From)
	}
	b.ops = append(b.ops, op)
}

// copy returns a copy of t in the arena.
func (b *buffer) copy(t Tuple) Tuple {
	start := len(b.arena)
	b.arena = append(b.arena, t...)
	return slices.Clip(b.arena[start:])
}

// number sets the ID of each operation to the index of the first operation with the same key. key
// returns the bytes by which ops[i] is compared.
func (b *buffer) number(ops []Op, key func(i int) []byte) {
	// An open-addressing table of positions, from 1, avoids an allocation per key.
	size := 2 << bits.Len(uint(len(ops)))
	seed := maphash.MakeSeed()
	b.index = slices.Grow(b.index[:0], size)[:size]
	clear(b.index)

	for i := range ops {
		k := key(i)
		slot := int(maphash.Bytes(seed, k)) & (size - 1)
		for b.index[slot] != 0 && !bytes.Equal(key(int(b.index[slot]-1)), k) {
			slot = (slot + 1) & (size - 1)
		}
		if b.index[slot] == 0 {
			b.index[slot] = int32(i + 1)
		}
		ops[i].id = b.index[slot] - 1
	}
}

// numberByBytes numbers the operations, treating keys as equal only if their bytes are.
func (b *buffer) numberByBytes(ops []Op) { b.number(ops, func(i int) []byte { return ops[i].Key }) }

// net keeps only the last operation of each key, in order, and returns how many it dropped. If
// combine is set, it merges each key's operations instead.
func (b *buffer) net() (dropped int) {
	b.numberByBytes(b.ops)
	before := len(b.ops)
	if b.combine != nil {
		b.combineByKey()
	} else {
		b.ops = netted(b.ops[:0], b.ops, false)
	}
	return before - len(b.ops)
}

// combineByKey merges each numbered operation into the first one of its key, and removes it.
func (b *buffer) combineByKey() {
	const combined = -1
	for i, op := range b.ops {
		if int(op.id) != i {
			b.combine(b.ops[op.id].Values, op.Values)
			b.ops[i].id = combined
		}
	}
	b.ops = slices.DeleteFunc(b.ops, func(op Op) bool { return op.id == combined })
}

func changesKey(op Op) bool { return op.From != nil }

// withoutMoves replaces each change of a key with a delete and an upsert. It may return ops itself.
func withoutMoves(ops []Op) []Op {
	if !slices.ContainsFunc(ops, changesKey) {
		return ops
	}

	simple := make([]Op, 0, 2*len(ops))
	for _, op := range ops {
		if changesKey(op) {
			// The delete stands for the update_before, which is the previous row.
			simple = append(simple, Op{Delete: true, Key: op.From, Values: op.Values, Seq: op.Seq - 1, id: op.fromID})
		}
		op.From = nil
		simple = append(simple, op)
	}
	return simple
}

// numberMoves copies the IDs back to ops from simple, the numbered result of withoutMoves(ops).
func numberMoves(ops, simple []Op) {
	if len(ops) == len(simple) { // without moves, both are the same slice
		return
	}

	for i := range ops {
		if changesKey(ops[i]) {
			ops[i].fromID, simple = simple[0].id, simple[1:]
		}
		ops[i].id, simple = simple[0].id, simple[1:]
	}
}

// idLimit returns the length of a slice that every key ID in ops can index.
func idLimit(ops []Op) (limit int32) {
	for i := range ops {
		limit = max(limit, ops[i].id+1, ops[i].fromID+1)
	}
	return limit
}

// netted drops the numbered operations that a later one of the same key overwrites. With
// keepDeletes, an upsert does not overwrite a delete, so that a row that is deleted and inserted
// again starts from the table's defaults. It returns ops itself if it drops none, and otherwise
// appends to dst.
func netted(dst, ops []Op, keepDeletes bool) []Op {
	// Walk backwards. For each key ID, later has the kind of the next operation that is kept, or 0.
	const upserted, deleted = 1, 2
	later := make([]byte, idLimit(ops))
	drop := make([]bool, len(ops))
	dropped := false
	for i := len(ops) - 1; i >= 0; i-- {
		op := &ops[i]
		survivesUpsert := op.Delete && keepDeletes
		switch {
		case op.From != nil:
			// A move depends on the earlier state of both its keys, so nothing is netted across it.
			later[op.id], later[op.fromID] = 0, 0
		case later[op.id] == deleted, later[op.id] == upserted && !survivesUpsert:
			drop[i], dropped = true, true
		case op.Delete:
			later[op.id] = deleted
		default:
			later[op.id] = upserted
		}
	}
	if !dropped {
		return ops
	}

	for i, op := range ops {
		if !drop[i] {
			dst = append(dst, op)
		}
	}
	return dst
}

// statement returns the rank of the operation's kind of statement. Deletes and moves come before
// upserts, because they free unique values.
func (op *Op) statement() int {
	switch {
	case op.Delete:
		return 0
	case op.From != nil:
		return 1
	}
	return 2
}

// regroup divides numbered operations into few steps, each of one kind and with distinct keys. It
// keeps only the order of each key's operations. Some steps may be empty.
func regroup(ops []Op) [][]Op {
	// The steps cycle through the kinds: deletes, moves, upserts, deletes and so on. An operation
	// goes to the first step of its kind after the steps of the earlier operations on its keys.
	const kinds = 3
	earliest := make([]int32, idLimit(ops)) // by key ID: the first step that is still allowed
	places := make([]int32, len(ops))       // the step of each operation
	var sizes []int
	for i := range ops {
		op := &ops[i]
		place := earliest[op.id]
		if op.From != nil {
			place = max(place, earliest[op.fromID])
		}
		place += (int32(op.statement()) - place%kinds + kinds) % kinds // round up to a step of its kind

		places[i] = place
		earliest[op.id] = place + 1
		if op.From != nil {
			earliest[op.fromID] = place + 1
		}

		for len(sizes) <= int(place) {
			sizes = append(sizes, 0)
		}
		sizes[place]++
	}

	// If one step has all operations, they need not be copied.
	if slices.Contains(sizes, len(ops)) {
		return [][]Op{ops}
	}

	steps := make([][]Op, len(sizes))
	for i, size := range sizes {
		steps[i] = make([]Op, 0, size)
	}
	for i, place := range places {
		steps[place] = append(steps[place], ops[i])
	}
	return steps
}

// stretches divides numbered operations into steps of one kind and with distinct keys, in their
// order. A change of a key is a step of its own.
func stretches(ops []Op) (steps [][]Op) {
	lastIndex := make(map[int32]int, len(ops))
	start := 0
	for i := range ops {
		at, seen := lastIndex[ops[i].id]
		repeatsKey := seen && at >= start
		otherKind := ops[i].statement() != ops[start].statement()
		if i > start && (repeatsKey || otherKind || changesKey(ops[i])) {
			steps = append(steps, ops[start:i])
			start = i
		}
		lastIndex[ops[i].id] = i
	}
	return append(steps, ops[start:])
}
