package postgres

import (
	"bytes"
	"encoding/binary"

	"github.com/jackc/pgx/v5/pgtype"
)

// An array's binary form has five 32-bit words: the number of dimensions, a flag that allows NULLs, the
// OID of the elements' type, the length and the lower bound. Each element follows after its own length.
const (
	arrayLengthAt   = 12
	arrayHeaderSize = 20
)

// elementTypes has the OID of each key of kinds.
var elementTypes = map[string]uint32{
	"bool": pgtype.BoolOID, "int2": pgtype.Int2OID, "int4": pgtype.Int4OID, "int8": pgtype.Int8OID,
	"float4": pgtype.Float4OID, "float8": pgtype.Float8OID, "numeric": pgtype.NumericOID,
	"date": pgtype.DateOID, "time": pgtype.TimeOID, "timestamp": pgtype.TimestampOID, "timestamptz": pgtype.TimestamptzOID,
	"text": pgtype.TextOID, "varchar": pgtype.VarcharOID, "bpchar": pgtype.BPCharOID, "bytea": pgtype.ByteaOID,
	"uuid": pgtype.UUIDOID, "json": pgtype.JSONOID, "jsonb": pgtype.JSONBOID,
}

// hasBuiltInElements reports whether an array's elements have the OID of its base type, unlike those of
// a domain or an enum.
func (c column) hasBuiltInElements() bool {
	isEnum := c.base == "text" && c.unmodified != "text[]"
	return !c.isUsersType && !isEnum
}

func appendArrayHeader(dst []byte, elementType uint32, length int) []byte {
	for _, word := range [...]uint32{1, 1, elementType, uint32(length), 1} {
		dst = binary.BigEndian.AppendUint32(dst, word)
	}
	return dst
}

// appendBinaryArray is appendBinary for a text such as {1,NULL,"a b"}. It leaves further dimensions, bounds and
// padding to the server. If it reports false, the returned slice must be discarded.
func (f *field) appendBinaryArray(dst, text []byte) (_ []byte, ok bool) {
	if len(text) < len("{}") || text[0] != '{' || text[len(text)-1] != '}' {
		return dst, false
	}

	header := len(dst)
	dst = appendArrayHeader(dst, elementTypes[f.base], 0)
	if len(text) == len("{}") {
		return dst, true
	}

	var length uint32
	for rest := text[1:]; len(rest) > 0; length++ {
		var element []byte
		element, rest, ok = cutElement(rest)
		if !ok {
			return dst, false
		}

		dst = append(dst, binaryNull...) // overwritten with the length unless the element is NULL
		if element == nil {
			continue
		}
		start := len(dst)
		dst, ok = f.appendBinary(dst, element)
		if !ok {
			return dst, false
		}
		binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	}

	binary.BigEndian.PutUint32(dst[header+arrayLengthAt:], length)
	return dst, true
}

// cutElement returns the first element of a text that ends with an array's closing brace, or nil for NULL, and
// the text after the next comma. It reports false for any but the plain syntax.
func cutElement(text []byte) (element, rest []byte, ok bool) {
	last, end := len(text)-1, 0
	if text[0] == '"' {
		element, end = cutQuoted(text)
	} else {
		for end < last && !endsBareElement[text[end]] {
			end++
		}
		element = text[:end]
		if end == 0 || element[0] <= ' ' || element[end-1] <= ' ' {
			return nil, nil, false
		}
		if bytes.EqualFold(element, []byte("NULL")) {
			element = nil
		}
	}

	if end > last || end < last && text[end] != ',' {
		return nil, nil, false
	}
	return element, text[end+1:], true
}

var endsBareElement = [256]bool{',': true, '{': true, '}': true, '"': true, '\\': true}

// cutQuoted returns the content of the quotes with which a text begins, and where they end. That is
// beyond the text if they are not closed.
func cutQuoted(text []byte) (content []byte, end int) {
	from := 1 // of the bytes that content lacks
	for end = 1; end < len(text) && text[end] != '"'; end++ {
		if text[end] == '\\' {
			content = append(content, text[from:end]...)
			end++
			from = end
		}
	}

	switch {
	case end >= len(text):
		return nil, end + 1
	case from == 1:
		return text[from:end], end + 1
	}
	return append(content, text[from:end]...), end + 1
}

// appendArrayText reverses appendBinaryArray for elements of a base type.
func appendArrayText(dst []byte, base string, value []byte) []byte {
	var text []byte
	dst = append(dst, '{')
	for rest := value[arrayHeaderSize:]; len(rest) > 0; {
		if len(rest) < len(value)-arrayHeaderSize {
			dst = append(dst, ',')
		}

		length := rest[:4]
		rest = rest[4:]
		if string(length) == binaryNull {
			dst = append(dst, "NULL"...)
			continue
		}

		size := binary.BigEndian.Uint32(length)
		text = appendTextOf(text[:0], base, rest[:size])
		dst = appendElement(dst, text)
		rest = rest[size:]
	}
	return append(dst, '}')
}
