package postgres

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// textFlag marks text within a tuple.
//
// A tuple is a row of a binary COPY: a 16-bit count, and each value after its 32-bit length. As an
// extension, a value that only the server can parse is kept as text. The first bytes of its length
// and of the count then have this bit set.
const textFlag = 0x80

// hasText reports whether a tuple has a value as text, and so cannot be sent in a binary COPY.
func hasText(tuple []byte) bool { return tuple[0]&textFlag != 0 }

// tupleTypes has the base type of each value in a tuple, such as "int4", or "int4[]" for an array. It is
// nil if the rows are encoded as lines of text instead.
type tupleTypes []string

const arraySuffix = "[]"

// tupleType returns the column's entry of tupleTypes.
func (c column) tupleType() string {
	if c.array {
		return c.base + arraySuffix
	}
	return c.base
}

// typesOf returns the types of the tuples for some columns, or nil if this package cannot encode
// one of the columns in binary.
func typesOf(columns []column) (types tupleTypes) {
	for _, c := range columns {
		if kinds[c.base] == 0 || c.array && !c.hasBuiltInElements() {
			return nil
		}
		types = append(types, c.tupleType())
	}
	return types
}

// columnsOf returns the table's column for each field.
func columnsOf(fields []field) (columns []column) {
	for _, f := range fields {
		columns = append(columns, f.column)
	}
	return columns
}

// suit reports whether a binary COPY into the columns would read the tuples as they were meant.
func (types tupleTypes) suit(columns []column) bool {
	return types != nil && slices.Equal(types, typesOf(columns))
}

// appendLine appends a record as a line of a text COPY. The record is a tuple of these types, or
// already a line if types is nil.
func (types tupleTypes) appendLine(dst, record []byte) []byte {
	if types == nil {
		return append(dst, record...)
	}

	var scratch [64]byte
	rest := record[2:] // skip the count
	for _, base := range types {
		length := rest[:4]
		rest = rest[4:]
		if string(length) == binaryNull {
			dst = append(dst, textNull+"\t"...)
			continue
		}

		size := binary.BigEndian.Uint32(length) &^ (textFlag << 24)
		value := rest[:size]
		rest = rest[size:]
		switch element, isArray := strings.CutSuffix(base, arraySuffix); {
		case length[0]&textFlag != 0:
		case isArray:
			value = appendArrayText(scratch[:0], element, value)
		default:
			value = appendTextOf(scratch[:0], base, value)
		}
		dst = append(upsert.AppendEscaped(dst, value, &copyEscapes), '\t')
	}

	dst[len(dst)-1] = '\n'
	return dst
}
