package upsert

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// Tuple is a sequence of fields. Each is its length plus one as a uvarint, then its bytes; a single
// zero byte is NULL.
type Tuple []byte

// Append adds fields. A nil value is NULL.
func (t Tuple) Append(values ...[]byte) Tuple {
	for _, value := range values {
		if value == nil {
			t = append(t, 0)
		} else {
			t = append(binary.AppendUvarint(t, uint64(len(value))+1), value...)
		}
	}
	return t
}

// Next splits off the first field, which is nil only if it is NULL or the tuple is empty.
func (t Tuple) Next() (value []byte, rest Tuple) {
	size, n := binary.Uvarint(t)
	if size == 0 {
		return nil, t[n:]
	}
	end := n + int(size) - 1
	return t[n:end:end], t[end:]
}

// All iterates over the fields.
func (t Tuple) All() iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		var value []byte
		for i, rest := 0, t; len(rest) > 0; i++ {
			if value, rest = rest.Next(); !yield(i, value) {
				return
			}
		}
	}
}

// String formats the fields for a message. Each is quoted and cut to 80 characters.
func (t Tuple) String() string {
	var fields []string
	for _, value := range t.All() {
		fields = append(fields, fmt.Sprintf("%.80q", value))
	}
	return strings.Join(fields, ", ")
}

// endField stores the length of a field whose bytes were appended to data after one reserved byte at
// start. If the length needs more than that byte, the field's bytes are shifted to make room.
func endField(data []byte, start int) []byte {
	size := len(data) - start // the field's length plus one
	if size < 0x80 {
		data[start] = byte(size)
		return data
	}

	var prefix [binary.MaxVarintLen64]byte
	return slices.Replace(data, start, start+1, binary.AppendUvarint(prefix[:0], uint64(size))...)
}

// decodeOp reads a spool record: a stage.Change, the key as one field, and the values. An
// update_before becomes a delete. The result shares the record's memory.
func decodeOp(record []byte) Op {
	key, values := Tuple(record[1:]).Next()
	return Op{Delete: stage.Change(record[0]) != stage.Upsert, Key: key, Values: values}
}

// appendOp appends op as a record that decodeOp can read. Only Delete, Key and Values are stored.
func appendOp(dst []byte, op Op) []byte {
	change := stage.Upsert
	if op.Delete {
		change = stage.Delete
	}
	dst = append(dst, byte(change))
	dst = Tuple(dst).Append(op.Key)
	return append(dst, op.Values...)
}

// rowKind is the kind of a spool record. Unlike stage.Change, it distinguishes update_after from
// insert.
type rowKind byte

const (
	insertRow   = rowKind(stage.Upsert)
	deleteRow   = rowKind(stage.Delete)
	beforeRow   = rowKind(stage.UpdateBefore)
	afterRow    = rowKind('A')
	unmarkedRow = rowKind('?') // an insert or update_after in the spool of an older release
)

// markAfter marks the upsert record at data[start:] as an update_after. It pads the uvarint of the
// key's length with a zero byte, which keeps its value: 0x05 becomes 0x85 0x00. A lost spool
// file is rebuilt byte for byte, so this encoding must not change.
func markAfter(data []byte, start int) []byte {
	_, n := binary.Uvarint(data[start+1:])
	data[start+n] |= 0x80
	return slices.Insert(data, start+n+1, 0)
}

// kindOf returns the kind of a record, given whether its file has the marks of markAfter.
func kindOf(record []byte, marked bool) rowKind {
	switch kind := rowKind(record[0]); {
	case kind != insertRow:
		return kind
	case !marked:
		return unmarkedRow
	}

	// Only a padded length has several bytes and ends with zero.
	if _, n := binary.Uvarint(record[1:]); n > 1 && record[n] == 0 {
		return afterRow
	}
	return insertRow
}

// Split separates the deletes from the upserts, keeping their order.
func Split(ops []Op) (deletes, upserts []Op) {
	if !slices.ContainsFunc(ops, func(op Op) bool { return op.Delete }) {
		return nil, ops
	}

	for _, op := range ops {
		if op.Delete {
			deletes = append(deletes, op)
		} else {
			upserts = append(upserts, op)
		}
	}
	return deletes, upserts
}
