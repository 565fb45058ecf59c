package parquet

import (
	"bytes"

	"github.com/clinkctl/clinkctl/columnar"
)

// entryQueue is entries that were read.
type entryQueue struct {
	rep, def []byte // the levels; rep of a leaf that is repeated
	values   values // of those that are there
	count    int    // of values
	refused  refusals
	begun    int  // rows that have entries here
	whole    bool // the last of them is complete
}

// complete is how many rows of the queue are known to be complete.
func (q *entryQueue) complete() int {
	if q.whole {
		return q.begun
	}
	return max(0, q.begun-1)
}

// end is how many entries of the queue the first rows have, and how many values.
func (s *stream) end(rows int) (entries, values int) {
	q := &s.queue
	entries = len(q.def)
	switch {
	case s.most.rep == 0:
		entries = rows
	case rows < q.begun:
		for entries = 0; ; entries++ {
			if q.rep[entries] == 0 {
				if rows == 0 {
					break
				}
				rows--
			}
		}
	}
	return entries, bytes.Count(q.def[:entries], []byte{byte(s.most.def)})
}

// drop takes the first rows off the queue.
func (s *stream) drop(rows int) {
	entries, count := s.end(rows)
	q := &s.queue
	q.def = cutFront(q.def, entries)
	if s.most.rep > 0 {
		q.rep = cutFront(q.rep, entries)
	}
	q.values.drop(count)
	s.indexes.text = -1
	q.count -= count
	q.begun -= rows
	if q.begun == 0 {
		q.whole = false
	}
	list := q.refused.list
	for len(list) > 0 && list[0].value < count {
		list = list[1:]
	}
	for i := range list {
		list[i].value -= count
	}
	q.refused.list = append(q.refused.list[:0], list...)
}

// drop takes the first n values off.
func (v *values) drop(n int) {
	v.Bool, v.I32, v.I64, v.I128 = cutFront(v.Bool, n), cutFront(v.I32, n), cutFront(v.I64, n), cutFront(v.I128, n)
	v.F32, v.F64 = cutFront(v.F32, n), cutFront(v.F64, n)
	if n == 0 || len(v.Str) == 0 {
		return
	}
	rest, text := v.Str[n:], v.data
	v.Str, v.data = v.Str[:0], sized(text, len(text))[:0]
	if len(rest) > 0 { // spans may share bytes
		v.data = nil
	}
	for _, s := range rest {
		v.add(text[s.Off:][:s.Len])
	}
}

func cutFront[T any](s []T, n int) []T {
	if n == 0 || len(s) == 0 {
		return s
	}
	return s[:copy(s, s[n:])]
}

// moveTo moves the first n values to an empty vector, and their bytes to data. They are still to be dropped.
func (v *values) moveTo(to *columnar.Vector, data *[]byte, n int) {
	moveFirst(&to.Bool, &v.Bool, n)
	moveFirst(&to.I32, &v.I32, n)
	moveFirst(&to.I64, &v.I64, n)
	moveFirst(&to.I128, &v.I128, n)
	moveFirst(&to.F32, &v.F32, n)
	moveFirst(&to.F64, &v.F64, n)
	v.copyTexts(to, data, n)
}

// copyTo is moveTo, except that the values stay usable.
func (v *values) copyTo(to *columnar.Vector, data *[]byte, n int) {
	to.Bool = append(to.Bool, v.Bool[:min(n, len(v.Bool))]...)
	to.I32 = append(to.I32, v.I32[:min(n, len(v.I32))]...)
	to.I64 = append(to.I64, v.I64[:min(n, len(v.I64))]...)
	to.I128 = append(to.I128, v.I128[:min(n, len(v.I128))]...)
	to.F32 = append(to.F32, v.F32[:min(n, len(v.F32))]...)
	to.F64 = append(to.F64, v.F64[:min(n, len(v.F64))]...)
	v.copyTexts(to, data, n)
}

func (v *values) copyTexts(to *columnar.Vector, data *[]byte, n int) {
	if n < len(v.Str) {
		for _, s := range v.Str[:n] {
			to.Str = append(to.Str, columnar.Span{Off: uint32(len(*data)), Len: s.Len})
			*data = append(*data, v.data[s.Off:][:s.Len]...)
		}
		return
	}
	base := uint32(len(*data))
	*data = append(*data, v.data...)
	for _, s := range v.Str {
		to.Str = append(to.Str, columnar.Span{Off: base + s.Off, Len: s.Len})
	}
}

// moveFirst moves the first n values to an empty slice. All of them take their memory with them.
func moveFirst[T any](to, from *[]T, n int) {
	if n < len(*from) {
		*to = append(*to, (*from)[:n]...)
		return
	}
	*to, *from = *from, *to
}
