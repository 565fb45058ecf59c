package task

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
)

// dropRows removes the rows with the given ascending indexes from b. It works on a copy of the
// vectors, because another batch may share them.
func dropRows(b *columnar.Batch, columns []columnar.Column, rows []int) {
	if len(rows) > 0 {
		b.Columns = concatVectors(b.Columns, nil)
		b.Drop(columns, rows)
	}
}

// takeLastRow moves the last row of b to a batch that shares no memory with it.
func takeLastRow(b *columnar.Batch, columns []columnar.Column) *columnar.Batch {
	rows := make([]int, b.Rows)
	for i := range rows {
		rows[i] = i
	}

	// Copy the batch, drop all rows but the last, and give that row its own string data.
	last := &columnar.Batch{Rows: b.Rows, Columns: concatVectors(b.Columns, nil)}
	last.Drop(columns, rows[:b.Rows-1])
	last.Data = moveSpans(last.Columns, b, nil)

	dropRows(b, columns, rows[b.Rows-1:])
	return last
}

// prepend inserts the rows of first before those of b. It invalidates first.
func prepend(first, b *columnar.Batch) {
	b.Data = moveSpans(first.Columns, first, b.Data)
	b.Columns, b.Rows = concatVectors(first.Columns, b.Columns), first.Rows+b.Rows
}

// moveSpans appends the vectors' strings, whose bytes are in the batch from, to data. It makes the
// vectors refer to the strings there, and returns the extended data.
func moveSpans(vectors []columnar.Vector, from *columnar.Batch, data []byte) []byte {
	for _, v := range vectors {
		for i, span := range v.Str {
			v.Str[i].Off = uint32(len(data))
			data = append(data, from.Bytes(span)...)
		}
		data = moveSpans(v.Kids, from, data)
	}
	return data
}

// concatVectors returns new vectors with the rows of a and then those of b, which may be nil.
func concatVectors(a, b []columnar.Vector) (all []columnar.Vector) {
	for i, v := range a {
		var w columnar.Vector
		if i < len(b) {
			w = b[i]
		}

		all = append(all, columnar.Vector{
			Valid: slices.Concat(v.Valid, w.Valid),
			Nulls: v.Nulls + w.Nulls,
			Bool:  slices.Concat(v.Bool, w.Bool),
			I32:   slices.Concat(v.I32, w.I32),
			I64:   slices.Concat(v.I64, w.I64),
			I128:  slices.Concat(v.I128, w.I128),
			F32:   slices.Concat(v.F32, w.F32),
			F64:   slices.Concat(v.F64, w.F64),
			Str:   slices.Concat(v.Str, w.Str),
			Len:   slices.Concat(v.Len, w.Len),
			Kids:  concatVectors(v.Kids, w.Kids),
		})
	}
	return all
}
