package transform

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
)

// selection copies the selected rows of vectors. Its loops do not branch on the data, since a
// filter's outcome is often unpredictable.
type selection struct {
	truth, allTrue []byte
	rows, values   []int32

	inner *selection // of the fields or elements of a nested vector
}

// all returns truth values that select n rows.
func (s *selection) all(n int) []byte {
	s.allTrue = repeat(s.allTrue, []byte{isTrue}, n)
	return s.allTrue
}

// set selects the rows that are true, and returns their indexes.
func (s *selection) set(truth []byte) []int32 {
	rows := resize(s.rows, len(truth))
	n := 0
	for row, t := range truth {
		rows[n] = int32(row)
		n += int(t / isTrue)
	}

	s.truth = truth
	s.rows = rows[:n]
	return s.rows
}

// copy fills the empty vector dst.
func (s *selection) copy(dst, src *columnar.Vector, c columnar.Column) {
	// A vector stores no value for NULL, so with NULLs the indexes of values differ from those of rows.
	values := s.rows
	if src.Nulls > 0 {
		s.values = resize(s.values, len(s.truth))
		n, at := 0, int32(0)
		for row, valid := range src.Valid {
			s.values[n] = at
			n += int(s.truth[row] / isTrue & valid)
			at += int32(valid)
		}
		values = s.values[:n]
	}

	dst.Valid = gather(dst.Valid, src.Valid, s.rows)
	dst.Nulls = len(s.rows) - len(values)
	if c.Type.Kind.Nested() {
		s.copyNested(dst, src, c.Type, values)
	} else {
		gatherValues(dst, src, values)
	}
}

// gatherValues is gather for the values of a type that is not nested.
func gatherValues(dst, src *columnar.Vector, values []int32) {
	dst.Bool = gather(dst.Bool, src.Bool, values)
	dst.Str = gather(dst.Str, src.Str, values)
	dst.F32 = gather(dst.F32, src.F32, values)
	dst.F64 = gather(dst.F64, src.F64, values)
	dst.I32 = gather(dst.I32, src.I32, values)
	dst.I64 = gather(dst.I64, src.I64, values)
	dst.I128 = gather(dst.I128, src.I128, values)
}

// copyNested copies the lists or structs that have the given indexes among those that are not NULL.
func (s *selection) copyNested(dst, src *columnar.Vector, t columnar.Type, values []int32) {
	if len(values) == 0 || len(t.Fields) == 0 {
		return
	}
	if s.inner == nil {
		s.inner = &selection{}
	}

	truth := repeat(s.inner.truth, []byte{isFalse}, src.Kids[0].Rows())
	if t.Kind == columnar.Struct {
		for _, at := range values {
			truth[at] = isTrue
		}
	} else {
		dst.Len = gather(dst.Len, src.Len, values)
		markElements(truth, src.Len, values)
	}

	s.inner.set(truth)
	for i, field := range t.Fields {
		s.inner.copy(&dst.Kids[i], &src.Kids[i], field)
	}
}

// markElements selects the elements of some lists, given the lengths of all.
func markElements(truth []byte, lengths []uint32, lists []int32) {
	next := int32(0) // the list whose elements truth begins with
	for _, list := range lists {
		for ; next < list; next++ {
			truth = truth[lengths[next]:]
		}
		for i := range lengths[list] {
			truth[i] = isTrue
		}
	}
}

// gather returns the elements of src at the indexes, or none if src is unused.
func gather[T any](dst, src []T, indexes []int32) []T {
	if len(src) == 0 {
		return dst[:0]
	}
	dst = resize(dst, len(indexes))
	for i, at := range indexes {
		dst[i] = src[at]
	}
	return dst
}

// repeat returns n copies of the only element of src, or none if src is unused.
func repeat[T any](dst, src []T, n int) []T {
	dst = resize(dst, n*len(src))
	for done := copy(dst, src); done < len(dst); {
		done += copy(dst[done:], dst[:done])
	}
	return dst
}

func resize[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }
