package transform

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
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

// atJSONPath compiles a function of a document and an optional path, which is NULL if the path is
// missing. Otherwise put gets a scanner at the value there.
func (c *compiler) atJSONPath(e *sqlparse.Expr, t columnar.Type, args []value, put func(r *row, s *jsontext.Scanner)) value {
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

	var d jsonDocument
	return c.strict(e, t, []value{c.text(e, e.Args[0], document)}, rowwise(func(r *row) {
		switch {
		case !d.read(r.text(0), steps):
			r.refuse(r.text(0), "is not valid JSON")
		case d.found < 0:
			r.putNull()
		default:
			d.At = d.found
			put(r, &d.Scanner)
		}
	}))
}

func jsonArrayLength(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.atJSONPath(e, columnar.Type{Kind: columnar.Uint64}, args, func(r *row, s *jsontext.Scanner) {
		r.putInteger(countElements(s))
	})
}

func jsonExtractString(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.atJSONPath(e, stringType, args, func(r *row, s *jsontext.Scanner) {
		from, kind := s.At, s.Kind()
		_ = s.Value(1) // it is valid

		switch found := s.B[from:s.At]; kind {
		case jsontext.Null:
			r.putNull()
		case jsontext.String:
			r.putText(append(r.Data, jsonCharacters(found)...))
		default:
			r.putText(appendCompactJSON(r.Data, found))
		}
	})
}

// jsonDocument validates a text and follows a path in it, in one pass.
type jsonDocument struct {
	jsontext.Scanner
	found int // where the value at the path begins, or -1
}

// read sets found, and reports whether a text is valid JSON.
func (d *jsonDocument) read(text []byte, path []pathStep) bool {
	d.Scanner = jsontext.Piece(d.B, text)
	d.found = -1
	d.Space()
	if d.follow(path) != nil || !d.AtEnd() {
		return false
	}

	// The scanner does not check that the characters of strings exist.
	return utf8.Valid(text) && (!bytes.Contains(text, []byte(`\u`)) || validJSON(text))
}

// follow passes the next value, and looks for a path in it. The first of duplicate keys counts.
func (d *jsonDocument) follow(path []pathStep) *format.DataError {
	if len(path) == 0 {
		d.found = d.At
		return d.Value(1)
	}

	step, container := path[0], jsontext.Object
	if step.key == "" {
		container = jsontext.Array
	}
	if d.Kind() != container {
		return d.Value(1)
	}

	before := step.index // the entries with the step's key that are still to be passed
	if before < 0 {
		start := d.At
		before += countElements(&d.Scanner)
		d.At = start
	}

	return d.Walk(func(key []byte) *format.DataError {
		if string(key) != step.key {
			return d.Value(2)
		}
		before--
		if before != -1 {
			return d.Value(2)
		}
		return d.follow(path[1:])
	})
}

// countElements passes an array, and returns its length. It returns 0 for any other value.
func countElements(s *jsontext.Scanner) (n int64) {
	if s.Kind() == jsontext.Array {
		_ = s.Walk(func([]byte) *format.DataError { // follow reports invalid text
			n++
			return s.Value(2)
		})
	}
	return n
}
