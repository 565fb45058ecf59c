package parquet

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/parquet/page"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// leaf is a leaf column of a file, and where its values are in a batch.
type leaf struct {
	names    []string // of the column, and of the fields that lead to the leaf
	typ      columnar.Type
	kind     parquet.Kind
	length   int    // bytes of a FIXED_LEN_BYTE_ARRAY value
	steps    []step // from the column to the leaf, both included
	rep, def byte   // the most levels
	chunk    *page.Chunk

	reps  []byte // repetition levels of rows about to be written; none outside lists
	defs  []byte // their definition levels
	first int    // the first of their values

	spareReps, spareDefs []byte // the memory that repeat writes to
}

// step is a vector on the way to a leaf.
type step struct {
	kid      int // which column of the batch, or which child of the vector before
	kind     columnar.Kind
	required bool
	rep      byte // of a list: the repetition level of all elements but the first

	v     *columnar.Vector
	row   int // the next of the vector's rows
	value int // and of its values that are not NULL

	rows, values int // of each, how many follow in the rows of the batch that were measured last
}

// bind puts the leaf before a row of a batch.
func (l *leaf) bind(b *columnar.Batch, row int) error {
	l.rewind(b)
	for at := 0; at < row; {
		next, err := l.gather(at, row)
		if err != nil {
			return err
		}
		at = next
	}
	return nil
}

// rewind puts the leaf before a batch's first row.
func (l *leaf) rewind(b *columnar.Batch) {
	vectors := b.Columns
	for i := range l.steps {
		s := &l.steps[i]
		s.v, s.row, s.value = &vectors[s.kid], 0, 0
		vectors = s.v.Kids
	}
}

// vector is the vector that has the leaf's values.
func (l *leaf) vector() *columnar.Vector { return l.steps[len(l.steps)-1].v }

// next is the value that is to be passed next.
func (l *leaf) next() int { return l.steps[len(l.steps)-1].value }

// name is the leaf's name for people: "a.b".
func (l *leaf) name() string { return strings.Join(l.names, ".") }

// flat tells whether the leaf is a column.
func (l *leaf) flat() bool { return len(l.steps) == 1 }

// maxEntries is how many levels are gathered before they are handed on, about.
const maxEntries = 8192

// gather passes rows from the first of the batch to be passed next, up to the one before to, and gathers their levels. It stops
// where there are many, and gives the row after the last.
func (l *leaf) gather(row, to int) (int, error) {
	l.first = l.next()
	if l.flat() {
		return to, l.gatherFlat(row, to)
	}

	// Fewer rows have fewer levels, and end before a forbidden NULL or at its row.
	rows := to - row
	entries, err := l.measure(rows)
	for rows > 1 && (entries > maxEntries || err != nil) {
		rows /= 2
		entries, err = l.measure(rows)
	}
	if err != nil {
		return row, format.AtRow(err, row)
	}

	l.pass(rows)
	return row + rows, nil
}

// gatherFlat is gather for a column. Its validity is its definition levels, but for those of a required one, which has none.
func (l *leaf) gatherFlat(row, to int) error {
	s := &l.steps[0]
	l.defs = s.v.Valid[row:to]
	if s.required {
		if i := bytes.IndexByte(l.defs, 0); i >= 0 {
			return format.AtRow(l.refuseNull(0), row+i)
		}
	}
	s.row = to
	s.value += bytes.Count(l.defs, []byte{1})
	return nil
}

// measure counts what each step has in the next rows of the batch, and returns an upper bound of their
// levels. It fails if a required vector has a NULL there.
func (l *leaf) measure(rows int) (entries int, err error) {
	entries = rows
	for d := range l.steps {
		s := &l.steps[d]
		s.rows = rows
		s.values = bytes.Count(s.v.Valid[s.row:][:rows], []byte{1})
		if s.required && s.values < rows {
			return 0, l.refuseNull(d)
		}

		rows = s.values
		if s.kind == columnar.List {
			rows = 0
			for _, n := range s.v.Len[s.value:][:s.values] {
				rows += int(n)
			}
			entries += rows
		}
	}
	return entries, nil
}

// pass passes the rows that were measured last, and makes their levels, one step at a time. Each row
// begins as one entry. The entries that reach a step, one for each row of its vector, are those with
// the highest definition level so far.
func (l *leaf) pass(rows int) {
	l.defs = filled(l.defs, rows, 0)
	if l.rep > 0 {
		l.reps = filled(l.reps, rows, 0)
	}

	level := byte(0)
	for d := range l.steps {
		s := &l.steps[d]
		if !s.required {
			define(l.defs, level, s.v.Valid[s.row:][:s.rows])
			level++
		}
		if s.kind == columnar.List {
			l.repeat(s, level, l.steps[d+1].rows)
			level++
		}

		s.row += s.rows
		s.value += s.values
	}
}

// define raises the definition levels that equal level, each by the next of valid.
func define(defs []byte, level byte, valid []byte) {
	if len(valid) == len(defs) { // all are at that level
		for ; len(defs) >= 8; defs, valid = defs[8:], valid[8:] {
			binary.LittleEndian.PutUint64(defs, binary.LittleEndian.Uint64(defs)+binary.LittleEndian.Uint64(valid))
		}
	}

	next := 0
	for i, def := range defs {
		if def == level {
			defs[i] += valid[next]
			next++
		}
	}
}

// repeat replaces each entry at a definition level, which is a list of the step, by one for each of its
// elements. An empty list keeps its entry. elements is their number in all lists.
func (l *leaf) repeat(s *step, level byte, elements int) {
	reps := filled(l.spareReps, len(l.defs)+elements, s.rep)
	defs := filled(l.spareDefs, len(l.defs)+elements, level+1)

	lengths, at := s.v.Len[s.value:], 0
	for i, def := range l.defs {
		n := 0
		if def == level {
			n = int(lengths[0])
			lengths = lengths[1:]
		}
		reps[at] = l.reps[i]
		defs[at] = def + byte(min(n, 1))
		at += max(n, 1)
	}

	l.spareReps, l.spareDefs = l.reps, l.defs
	l.reps, l.defs = reps[:at], defs[:at]
}

// filled returns n times a level, in the memory of levels. n is at least 1.
func filled(levels []byte, n int, level byte) []byte {
	levels = slices.Grow(levels[:0], n)[:n]
	levels[0] = level
	for done := 1; done < n; done *= 2 {
		copy(levels[done:], levels[:done])
	}
	return levels
}

// refuseNull is the error of a NULL of the d-th step.
func (l *leaf) refuseNull(d int) error {
	return &format.DataError{Offset: format.Unplaced, Column: strings.Join(l.names[:d+1], "."), Reason: advice.Plain("is NULL, but a value is required")}
}

// full is the definition level that gather gives a value.
func (l *leaf) full() byte {
	if l.flat() {
		return 1
	}
	return l.def
}

// rowOf finds the row of the batch that a value is in. The leaf must be bound anew after that.
func (l *leaf) rowOf(b *columnar.Batch, value int) int {
	l.rewind(b)
	row := 0
	for ; row < b.Rows && l.next() <= value; row++ {
		if _, err := l.gather(row, row+1); err != nil {
			break
		}
	}
	return max(0, row-1)
}

// size is how many bytes what the leaf gathered is before compression, about.
func (l *leaf) size() int64 {
	from, to := l.first, l.next()
	width := l.typ.Width()
	switch l.typ.Kind {
	case columnar.Bool:
		width = 1
	case columnar.Float32:
		width = 4
	case columnar.Float64:
		width = 8
	}
	size := int64(width * (to - from))
	if l.typ.Kind.Spans() {
		for _, s := range l.vector().Str[from:to] {
			size += 4 + int64(s.Len)
		}
	}
	return size + int64(len(l.defs))*int64(min(l.def, 1)+min(l.rep, 1))
}

// refuse is the error of a value that cannot be written.
func (l *leaf) refuse(b *columnar.Batch, bad int, reason error) error {
	v := l.vector()
	var text []byte
	if l.typ.Kind.Spans() {
		text = b.Bytes(v.Str[bad])
	} else {
		text, _ = v.Append(nil, l.typ, bad) // of what has no text there is none to show
	}
	err := &format.DataError{Offset: format.Unplaced, Column: l.name(), Value: string(text), Reason: advice.Plain(reason.Error())}
	if l.typ.Kind == columnar.JSON {
		err.Advice = advice.DeclareAs("string")
	}
	return format.AtRow(err, l.rowOf(b, bad))
}
