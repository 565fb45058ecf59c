package transform

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// pathStep chooses an object's member, or else, if its key is empty, an array's element.
type pathStep struct {
	key   string
	index int64 // from 0, or from the end if it is negative
}

var pathPiece = regexp.MustCompile(`^(?:\.([^.\["*\\]+)|\."([^"*\\]+)"|\[(\d{1,9}|#?-[1-9]\d{0,8})\])`)

// jsonPath compiles a key, an index or a JSONPath without wildcards.
func (c *compiler) jsonPath(arg *sqlparse.Expr, v value) (steps []pathStep, ok bool) {
	if !isText(v.Type) {
		index, ok := c.constantInteger(arg, v)
		return []pathStep{{index: index}}, ok
	}
	if !c.isFixed(arg, v) {
		return nil, false
	}

	rest, isPath := strings.CutPrefix(v.text(), "$")
	if !isPath && !strings.HasPrefix(rest, "/") { // which starts a JSON pointer
		rest = `."` + strings.ReplaceAll(rest, `"`, `\"`) + `"`
	}

	for rest != "" {
		m := pathPiece.FindStringSubmatch(rest)
		if m == nil {
			c.fail(arg, `unsupported JSON path %.80s; write a key, an index, or a path without wildcards such as '$.items[0]."unit price"'`, arg)
			return nil, false
		}
		index, _ := strconv.ParseInt(strings.TrimPrefix(m[3], "#"), 10, 64) // 0 for a key
		steps = append(steps, pathStep{key: m[1] + m[2], index: index})
		rest = rest[len(m[0]):]
	}
	return steps, true
}

// atJSONPath compiles a function of a document and an optional path. put gets the value there, or nil.
func (c *compiler) atJSONPath(e *sqlparse.Expr, t columnar.Type, args []value, put func(r *row, found []byte)) value {
	var steps []pathStep
	if len(args) > 1 {
		var ok bool
		if steps, ok = c.jsonPath(e.Args[1], args[1]); !ok {
			return value{}
		}
	}

	document := args[0]
	if document.Type.Kind.Nested() {
		document = toJSON(c, e, args[:1])
	}

	return c.strict(e, t, []value{c.text(e, e.Args[0], document)}, rowwise(func(r *row) {
		found := r.text(0)
		if !validJSON(found) {
			r.refuse(found, "is not valid JSON")
			return
		}
		for _, step := range steps {
			found = step.follow(found)
		}
		put(r, found)
	}))
}

func jsonArrayLength(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.atJSONPath(e, columnar.Type{Kind: columnar.Uint64}, args, func(r *row, found []byte) {
		switch jsontext.Value(found).Kind() {
		case jsontext.KindInvalid:
			r.putNull()
		case '[':
			r.putInteger(int64(len(slices.Collect(jsonChildren(found)))))
		default:
			r.putInteger(0)
		}
	})
}

func jsonExtractString(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.atJSONPath(e, stringType, args, func(r *row, found []byte) {
		switch jsontext.Value(found).Kind() {
		case jsontext.KindInvalid, 'n':
			r.putNull()
		case '"':
			r.putText(append(r.Data, jsonCharacters(bytes.TrimSpace(found))...))
		default:
			r.putText(appendCompactJSON(r.Data, found))
		}
	})
}

// follow returns a part of a valid JSON value, or nil. The first of duplicate keys counts.
func (s pathStep) follow(text []byte) []byte {
	switch kind := jsontext.Value(text).Kind(); {
	case kind == '{' && s.key != "":
		isKey, matched := true, false
		for child := range jsonChildren(text) {
			if matched {
				return child
			}
			matched = isKey && string(jsonCharacters(child)) == s.key
			isKey = !isKey
		}
	case kind == '[' && s.key == "":
		elements := slices.Collect(jsonChildren(text))
		if size := int64(len(elements)); -size <= s.index && s.index < size {
			return elements[floorMod(s.index, size)]
		}
	}
	return nil
}

var anyNames = jsontext.AllowDuplicateNames(true)

// validJSON also rejects half a surrogate pair.
func validJSON(text []byte) bool { return jsontext.Value(text).IsValid(anyNames) }

// jsonReader is a decoder of text in memory.
type jsonReader struct {
	jsontext.Decoder
	text bytes.Buffer
}

var jsonReaders = sync.Pool{New: func() any { return new(jsonReader) }}

// readJSON returns a decoder of valid JSON, which belongs in jsonReaders afterwards.
func readJSON(text []byte) *jsonReader {
	r := jsonReaders.Get().(*jsonReader)
	r.text = *bytes.NewBuffer(text)
	r.Reset(&r.text, anyNames)
	return r
}

// jsonChildren yields the elements of a valid array, or the keys and values of an object.
func jsonChildren(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		r := readJSON(text)
		defer jsonReaders.Put(r)

		_, _ = r.ReadToken() // the opening bracket
		for r.PeekKind() != ']' && r.PeekKind() != '}' {
			child, err := r.ReadValue()
			end := int(r.InputOffset())
			if err != nil || !yield(text[end-len(child):end]) {
				return
			}
		}
	}
}

// jsonCharacters returns the text of a valid string token.
func jsonCharacters(token []byte) []byte {
	if bytes.IndexByte(token, '\\') < 0 {
		return token[1 : len(token)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, token) // it is valid
	return text
}
