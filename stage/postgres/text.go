package postgres

import (
	"bytes"
	"encoding/hex"
	"encoding/json"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// textNull is NULL in a text COPY.
const textNull = `\N`

// These tables map each byte that must be escaped to the character that follows the backslash.
var (
	copyEscapes  = [256]byte{'\\': '\\', '\t': 't', '\n': 'n', '\r': 'r'}
	arrayEscapes = [256]byte{'\\': '\\', '"': '"'}
)

// appendText appends the cursor's next value, which is not NULL, and advances the cursor. It uses
// the server's input syntax for the field's base type or, if array is set, for an array of that
// type.
func (f *field) appendText(dst []byte, b *columnar.Batch, cursor *columnar.Cursor, array bool) ([]byte, error) {
	t, v := cursor.Type(), cursor.Vector()
	if t.Map && f.isHstore() {
		return f.appendHstore(dst, b, cursor)
	}
	if array && t.Kind == columnar.List {
		return f.appendList(dst, b, cursor)
	}

	isTypedValueForJSON := f.kind == columnar.JSON && !t.Kind.Spans()
	if t.Kind.Nested() || isTypedValueForJSON {
		return new(jsontext.Encoder).Append(dst, b, cursor)
	}

	i, _ := cursor.Next()
	if t.Kind == columnar.Float32 && f.kind == columnar.Float64 {
		return columnar.AppendFloat64(dst, float64(v.F32[i])), nil
	}
	if f.zone != nil {
		return f.appendLocal(dst, v.I64[i], t.Kind), nil
	}
	if !t.Kind.Spans() {
		return v.Append(dst, t, i)
	}

	// The value is a string, binary or JSON.
	switch text := b.Bytes(v.Str[i]); {
	case f.binaryType != "":
		return appendTextOf(dst, f.binaryType, text), nil
	case t.Kind == columnar.Binary && f.kind == columnar.Binary:
		return hex.AppendEncode(append(dst, `\x`...), text), nil
	case array && bytes.HasPrefix(text, []byte("[")) && json.Valid(text):
		return f.appendJSONArray(dst, text)
	case t.Kind == columnar.JSON && (array || f.kind != columnar.JSON):
		return upsert.AppendUnquoted(dst, text)
	default:
		return append(dst, text...), nil
	}
}

// appendElement appends text in double quotes, as an element of an array or hstore.
func appendElement(dst, text []byte) []byte {
	return append(upsert.AppendEscaped(append(dst, '"'), text, &arrayEscapes), '"')
}

// appendList appends the cursor's next list, which is not NULL, as an array such as {"1",NULL}. A
// nested list becomes another dimension, unless the column's elements are JSON.
func (f *field) appendList(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) (_ []byte, err error) {
	i, _ := cursor.Next()
	elements := cursor.Kid(0)

	var text []byte
	dst = append(dst, '{')
	for n := range cursor.Vector().Len[i] {
		if n > 0 {
			dst = append(dst, f.delimiter)
		}

		switch {
		case elements.IsNull():
			elements.Next()
			dst = append(dst, "NULL"...)
		case elements.Type().Kind == columnar.List && f.kind != columnar.JSON:
			dst, err = f.appendList(dst, b, elements)
		default:
			text, err = f.appendText(text[:0], b, elements, false)
			dst = appendElement(dst, text)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

// appendJSONArray converts a JSON array such as [1,null] to PostgreSQL's {"1",NULL}, and appends
// that. A nested array becomes another dimension, unless the column's elements are JSON.
func (f *field) appendJSONArray(dst, array []byte) (_ []byte, err error) {
	var elements []json.RawMessage
	if err := json.Unmarshal(array, &elements); err != nil {
		return nil, err
	}

	var text []byte
	dst = append(dst, '{')
	for n, element := range elements {
		if n > 0 {
			dst = append(dst, f.delimiter)
		}

		switch {
		case string(element) == "null":
			dst = append(dst, "NULL"...)
		case f.kind == columnar.JSON:
			dst = appendElement(dst, element)
		case element[0] == '[':
			dst, err = f.appendJSONArray(dst, element)
		default:
			text, err = upsert.AppendUnquoted(text[:0], element)
			dst = appendElement(dst, text)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}
