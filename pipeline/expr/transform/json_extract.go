package transform

import (
	"bytes"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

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
		switch first, rest := jsonToken(found); string(first) {
		case "":
			r.putNull()
		case "[":
			r.putInteger(int64(len(slices.Collect(jsonChildren(rest)))))
		default:
			r.putInteger(0)
		}
	})
}

func jsonExtractString(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.atJSONPath(e, stringType, args, func(r *row, found []byte) {
		switch first, _ := jsonToken(found); {
		case len(first) == 0 || first[0] == 'n':
			r.putNull()
		case first[0] == '"':
			r.putText(append(r.Data, jsonCharacters(first)...))
		default:
			r.putText(appendCompactJSON(r.Data, found))
		}
	})
}

// follow returns a part of a valid JSON value, or nil. The first of duplicate keys counts.
func (s pathStep) follow(text []byte) []byte {
	switch open, rest := jsonToken(text); {
	case string(open) == "{" && s.key != "":
		isKey, matched := true, false
		for child := range jsonChildren(rest) {
			if matched {
				return child
			}
			matched = isKey && string(jsonCharacters(child)) == s.key
			isKey = !isKey
		}
	case string(open) == "[" && s.key == "":
		elements := slices.Collect(jsonChildren(rest))
		if size := int64(len(elements)); -size <= s.index && s.index < size {
			return elements[floorMod(s.index, size)]
		}
	}
	return nil
}

// jsonEscape matches a surrogate pair, half of one as its group, or the start of another escape.
var jsonEscape = regexp.MustCompile(`(?i)\\(?:ud[89ab]..\\ud[c-f]|(ud[89a-f])|.)`)

// validJSON also rejects half a surrogate pair, which encoding/json would replace.
func validJSON(text []byte) bool {
	if bytes.Contains(text, []byte(`\ud`)) || bytes.Contains(text, []byte(`\uD`)) {
		if slices.ContainsFunc(jsonEscape.FindAllSubmatch(text, -1), func(m [][]byte) bool { return m[1] != nil }) {
			return false
		}
	}
	return json.Valid(text)
}

// jsonToken splits the next token off valid JSON. It is empty at the end.
func jsonToken(text []byte) (token, rest []byte) {
	for len(text) > 0 && text[0] <= ' ' {
		text = text[1:]
	}

	end := 1
	switch {
	case len(text) == 0:
		return nil, nil
	case text[0] == '"':
		for ; text[end] != '"'; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		end++
	case strings.IndexByte("{}[]:,", text[0]) < 0:
		end = bytes.IndexAny(text, "}],"+spaces)
		if end < 0 {
			end = len(text)
		}
	}
	return text[:end], text[end:]
}

// jsonChildren yields the elements, or the keys and values, that follow an opening bracket.
func jsonChildren(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for depth, start := 0, text; depth >= 0; {
			var token []byte
			token, text = jsonToken(text)
			switch token[0] {
			case '{', '[':
				depth++
			case '}', ']':
				depth--
			}
			if depth != 0 {
				continue
			}
			if token[0] != ',' && token[0] != ':' && !yield(bytes.TrimSpace(start[:len(start)-len(text)])) {
				return
			}
			start = text
		}
	}
}

// jsonCharacters returns the text of a valid string token.
func jsonCharacters(token []byte) []byte {
	if bytes.IndexByte(token, '\\') < 0 {
		return token[1 : len(token)-1]
	}
	var text string
	_ = json.Unmarshal(token, &text) // it is valid
	return []byte(text)
}
