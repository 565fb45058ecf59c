package postgres

import (
	"encoding/binary"

	"github.com/clinkctl/clinkctl/columnar"
)

// arrayTypes has the OIDs of the element and array types that parameters can have: text, and the
// types that are faster to send in binary.
var arrayTypes = map[columnar.Kind]struct{ element, array uint32 }{
	columnar.String: {25, 1009}, columnar.Int16: {21, 1005}, columnar.Int32: {23, 1007}, columnar.Int64: {20, 1016},
	columnar.Float64: {701, 1022}, columnar.Decimal: {1700, 1231}, columnar.Date: {1082, 1182},
	columnar.Timestamp: {1114, 1115}, columnar.TimestampTZ: {1184, 1185}, columnar.UUID: {2950, 2951},
	columnar.Binary: {17, 1001},
}

// array is a statement's parameter that holds one column's values for a batch of rows, as a
// PostgreSQL array in binary format.
type array struct {
	kind columnar.Kind // of the elements
	data []byte
}

// newArray returns an array of the column's own type if arrayTypes has that type, and a text[]
// otherwise. The text of a bytea is left to the server.
func newArray(c column) array {
	if _, ok := arrayTypes[kinds[c.base]]; ok && !c.array && c.base != "bytea" {
		return array{kind: kinds[c.base]}
	}
	return array{kind: columnar.String}
}

// start empties the array and writes the header for length elements.
func (a *array) start(length int) {
	a.data = appendArrayHeader(a.data[:0], arrayTypes[a.kind].element, length)
}

// add appends a value that is given as text, or nil for NULL. It reports false if only the server
// can parse the value. The array then becomes a text[] and must be started again.
func (a *array) add(text []byte) (ok bool) {
	if text == nil {
		a.data = append(a.data, binaryNull...)
		return true
	}

	// Reserve four bytes for the element's length, which is known only afterwards.
	start := len(a.data)
	a.data = append(a.data, 0, 0, 0, 0)
	a.data, ok = appendBinaryOf(a.data, text, a.kind, "")
	if !ok {
		a.kind = columnar.String
	}
	binary.BigEndian.PutUint32(a.data[start:], uint32(len(a.data)-start-4))
	return ok
}

// textArray returns a text[] with an element for each item.
func textArray[T any](items []T, element func(T) string) array {
	return verbatimArray(columnar.String, items, element)
}

// bytesArray returns a bytea[] with an element for each item.
func bytesArray[T any](items []T, element func(T) []byte) array {
	return verbatimArray(columnar.Binary, items, element)
}

// verbatimArray returns an array of a type whose binary format is the value itself.
func verbatimArray[T any, E string | []byte](kind columnar.Kind, items []T, element func(T) E) array {
	a := array{kind: kind}
	a.start(len(items))
	for _, item := range items {
		value := element(item)
		a.data = binary.BigEndian.AppendUint32(a.data, uint32(len(value)))
		a.data = append(a.data, value...)
	}
	return a
}

// binaryFormat is the protocol's code for parameters and results in binary format.
const binaryFormat = 1

// parameters returns the values and type OIDs with which arrays are sent.
func parameters(arrays []array) (values [][]byte, types []uint32) {
	for i := range arrays {
		values = append(values, arrays[i].data)
		types = append(types, arrayTypes[arrays[i].kind].array)
	}
	return values, types
}
