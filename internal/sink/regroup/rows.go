package regroup

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/clinkctl/clinkctl/columnar"
)

// Buffered rows are stored one after another, so that moving one costs the same for any number of
// partitions. Only the process that wrote them reads them.
//
//	row    = size:uint32 number:uint32 vector...    number counts the part's rows from 0
//	vector = validity bytes, the values that are not NULL, the vectors of its children
//	string = size:uint32 bytes
const rowHeader = 8

// rowCodec converts between batches and rows, a column at a time. In its methods, owners has the row
// that each entry of a vector belongs to.
type rowCodec struct {
	data   []byte
	at     []int   // the next position in data, by row
	owners []int32 // memory for the owners of one column and its children
}

// all returns the owners of a top-level vector, and invalidates all others.
func (c *rowCodec) all() []int32 {
	for len(c.owners) < len(c.at) {
		c.owners = append(c.owners, int32(len(c.owners)))
	}
	c.owners = c.owners[:len(c.at)]
	return c.owners
}

// ofValues returns the owners of the entries that are not NULL.
func (c *rowCodec) ofValues(v *columnar.Vector, owners []int32) []int32 {
	if v.Nulls == 0 {
		return owners
	}
	start := len(c.owners)
	for i, row := range owners {
		if v.Valid[i] != 0 {
			c.owners = append(c.owners, row)
		}
	}
	return c.owners[start:]
}

// ofChildren returns the owners of a child's entries, given those of its parent's values.
func (c *rowCodec) ofChildren(v *columnar.Vector, t columnar.Type, owners []int32) []int32 {
	if t.Kind != columnar.List {
		return owners
	}
	start := len(c.owners)
	for i, row := range owners {
		for range v.Len[i] {
			c.owners = append(c.owners, row)
		}
	}
	return c.owners[start:]
}

// encode appends the rows of b to dst, and numbers them from first.
func (c *rowCodec) encode(dst []byte, b *columnar.Batch, columns []columnar.Column, first int64) []byte {
	c.at, c.owners = resized(c.at, b.Rows), c.owners[:0]
	clear(c.at)
	for i := range columns {
		c.measure(&b.Columns[i], columns[i].Type, c.all())
	}
	for row, size := range c.at {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(rowHeader+size))
		dst = binary.LittleEndian.AppendUint32(dst, uint32(first)+uint32(row))
		c.at[row] = len(dst)
		dst = slices.Grow(dst, size)[:len(dst)+size]
	}
	c.data = dst
	for i := range columns {
		c.write(b, &b.Columns[i], columns[i].Type, c.all())
	}
	return dst
}

// measure adds the stored size of a vector to c.at.
func (c *rowCodec) measure(v *columnar.Vector, t columnar.Type, owners []int32) {
	sizes, width := c.at, valueWidth(t)
	for i, row := range owners {
		sizes[row] += 1 + width*int(v.Valid[i])
	}
	if t.Kind.Spans() {
		for i, row := range c.ofValues(v, owners) {
			sizes[row] += int(v.Str[i].Len)
		}
	}
	for k, field := range t.Fields {
		c.measure(&v.Kids[k], field.Type, c.ofChildren(v, t, c.ofValues(v, owners)))
	}
}

func valueWidth(t columnar.Type) int {
	switch {
	case t.Kind == columnar.Bool:
		return 1
	case t.Kind == columnar.Float32, t.Kind == columnar.List, t.Kind.Spans():
		return 4
	case t.Kind == columnar.Float64:
		return 8
	}
	return t.Width()
}

func (c *rowCodec) write(b *columnar.Batch, v *columnar.Vector, t columnar.Type, owners []int32) {
	move(c, toRows, &v.Valid, owners)
	owners = c.ofValues(v, owners)
	c.moveValues(toRows, v, t, owners)
	if t.Kind.Spans() {
		data, at := c.data, c.at
		for i, row := range owners {
			binary.LittleEndian.PutUint32(data[at[row]:], v.Str[i].Len)
			at[row] += 4 + copy(data[at[row]+4:], b.Bytes(v.Str[i]))
		}
	}
	owners = c.ofChildren(v, t, owners)
	for k, field := range t.Fields {
		c.write(b, &v.Kids[k], field.Type, owners)
	}
}

// decode fills b with the rows in data, to which its strings then refer.
func (c *rowCodec) decode(data []byte, b *columnar.Batch, columns []columnar.Column) {
	c.data = data
	c.at = c.at[:0]
	c.owners = c.owners[:0]
	for at := 0; at < len(data); at += rowSize(data[at:]) {
		c.at = append(c.at, at+rowHeader)
	}
	b.Reset(columns)
	b.Rows, b.Data = len(c.at), data
	for i := range columns {
		c.read(&b.Columns[i], columns[i].Type, c.all())
	}
}

func (c *rowCodec) read(v *columnar.Vector, t columnar.Type, owners []int32) {
	move(c, fromRows, &v.Valid, owners)
	v.Nulls = bytes.Count(v.Valid, []byte{0})
	owners = c.ofValues(v, owners)
	c.moveValues(fromRows, v, t, owners)
	if t.Kind.Spans() {
		v.Str = resized(v.Str, len(owners))
		data, at := c.data, c.at
		for i, row := range owners {
			size := binary.LittleEndian.Uint32(data[at[row]:])
			v.Str[i] = columnar.Span{Off: uint32(at[row] + 4), Len: size}
			at[row] += 4 + int(size)
		}
	}
	owners = c.ofChildren(v, t, owners)
	for k, field := range t.Fields {
		c.read(&v.Kids[k], field.Type, owners)
	}
}

type direction bool

const toRows, fromRows direction = true, false

// moveValues copies a vector's values if they have a fixed width.
func (c *rowCodec) moveValues(d direction, v *columnar.Vector, t columnar.Type, owners []int32) {
	switch {
	case t.Kind == columnar.Bool:
		move(c, d, &v.Bool, owners)
	case t.Kind == columnar.Float32:
		move(c, d, &v.F32, owners)
	case t.Kind == columnar.Float64:
		move(c, d, &v.F64, owners)
	case t.Kind == columnar.List:
		move(c, d, &v.Len, owners)
	case t.Width() == 4:
		move(c, d, &v.I32, owners)
	case t.Width() == 8:
		move(c, d, &v.I64, owners)
	case t.Width() == 16:
		move(c, d, &v.I128, owners)
	}
}

// move copies values, which hold no pointers, in the machine's own representation.
func move[V any](c *rowCodec, d direction, vector *[]V, owners []int32) {
	if d == fromRows {
		*vector = resized(*vector, len(owners))
	}
	data := c.data
	at := c.at
	values := (*vector)[:len(owners)]
	for i, row := range owners {
		start := at[row]
		at[row] += int(unsafe.Sizeof(values[i]))
		stored := (*V)(unsafe.Pointer(&data[start]))
		if d == toRows {
			*stored = values[i]
		} else {
			values[i] = *stored
		}
	}
}

func rowSize(row []byte) int { return int(binary.LittleEndian.Uint32(row)) }

func rowNumber(row []byte) int64 { return int64(binary.LittleEndian.Uint32(row[4:])) }

// resized returns n elements of any value, in the memory of s if they fit.
func resized[V any](s []V, n int) []V { return slices.Grow(s[:0], n)[:n] }
