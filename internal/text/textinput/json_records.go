package textinput

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"golang.org/x/text/transform"
)

// RecordsOption is the option of ndjson that names the array of records in each document.
const RecordsOption = "records"

const (
	maxKeyBytes  = 4096
	maxKeysShown = 12

	nullableSuffix = "[]?" // as in jq
)

// Records converts JSON documents to one line per element of the array at path, in constant memory.
// The path has keys joined by dots, or is "." if the documents are arrays. With the suffix []?, null
// stands for an empty array. Invalid input, such as a document without that array, is an *Error.
func Records(path string) transform.Transformer {
	path, nullable := strings.CutSuffix(path, nullableSuffix)
	return &documents{path: strings.TrimPrefix(strings.TrimSuffix(path, "[]"), "."), nullable: nullable}
}

// documents checks only that the strings and brackets around the records are closed.
type documents struct {
	transform.NopResetter
	path     string
	nullable bool
	count    int       // of documents begun
	records  jsonLines // reads the array
	inArray  bool

	depth int
	rests []string // for each open object on the path, the part of the path below it
	// onPath means that the next value is on the path, with rest below it.
	onPath bool
	rest   string

	inString, escaped bool
	text              []byte // the start of the latest string, with its quotes

	found bool     // this document has the array
	keys  []string // some of its keys, for an error
}

func (t *documents) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	for read < len(src) && err == nil {
		if !t.inArray {
			err = t.consume(src[read])
			read++
			continue
		}
		var w, r int
		w, r, err = t.records.Transform(dst[written:], src[read:], false)
		written, read = written+w, read+r
		t.inArray = t.records.expect != arrayClosed
	}
	switch {
	case err != nil || !atEOF:
	case t.count == 0:
		err = &Error{"expected a JSON document, but the input is empty", "fetch it again"}
	case t.depth > 0 || t.inArray:
		err = t.invalid("is truncated", "fetch it again")
	}
	return written, read, err
}

// consume takes a byte outside the array of records.
func (t *documents) consume(c byte) error {
	switch {
	case t.inString:
		t.inString, t.escaped = t.escaped || c != '"', !t.escaped && c == '\\'
		if len(t.text) < maxKeyBytes {
			t.text = append(t.text, c)
		}
		return nil
	case strings.IndexByte(jsonSpace+"\ufeff", c) >= 0:
		return nil
	case t.depth == 0:
		t.count++
		t.onPath, t.rest = true, t.path
		t.found, t.keys = false, nil
		if c != '{' && c != '[' {
			return t.invalid(fmt.Sprintf("starts with %q instead of a bracket", c), "check that it is not an error page or HTTP headers")
		}
	}
	return t.token(c)
}

// token takes a byte that is neither white space nor in a string.
func (t *documents) token(c byte) error {
	onPath := t.onPath
	t.onPath = false
	switch {
	case c == '[' && onPath && t.rest == "":
		if t.found {
			return t.invalid(fmt.Sprintf("has %q twice", t.path), "fix or regenerate the file")
		}
		t.found, t.inArray = true, true
		t.records = jsonLines{expect: firstElement, embedded: true, objects: t.records.objects}
	case c == 'n' && onPath && t.rest == "":
		t.found = true
		if !t.nullable {
			return t.invalid(fmt.Sprintf("has null at %q instead of an array", t.path), fmt.Sprintf("if that is an empty page, give the path of the records as '%s'", t.path+nullableSuffix))
		}
	case c == '{' || c == '[':
		t.depth++
		if c == '{' && onPath && t.rest != "" {
			t.rests = append(t.rests, t.rest)
		}
	case c == '}' || c == ']':
		t.depth--
		t.rests = t.rests[:min(t.depth, len(t.rests))]
		if t.depth == 0 && !t.found {
			return t.missing()
		}
	case c == '"':
		t.inString, t.text = true, append(t.text[:0], c)
	case c == ':' && t.depth == len(t.rests):
		t.follow(t.rests[t.depth-1])
	}
	return nil
}

// follow compares the latest key with the start of rest. A key may itself contain dots.
func (t *documents) follow(rest string) {
	var key string
	if json.Unmarshal(t.text, &key) != nil {
		return
	}
	below, onPath := strings.CutPrefix(rest+".", key+".")
	t.rest, t.onPath = strings.TrimSuffix(below, "."), onPath
	if len(t.keys) < maxKeysShown {
		above := strings.TrimSuffix(strings.TrimSuffix(t.path, rest), ".")
		t.keys = append(t.keys, fmt.Sprintf("%.60q", strings.TrimPrefix(above+"."+key, ".")))
	}
}

func (t *documents) missing() error {
	problem := fmt.Sprintf("has no array at %q", cmp.Or(t.path, "."))
	if len(t.keys) > 0 {
		problem += " (its keys include " + strings.Join(t.keys, ", ") + ")"
	}
	return t.invalid(problem, "check the path of the records, and that the document is not an error response")
}

func (t *documents) invalid(problem, fix string) error {
	return &Error{fmt.Sprintf("JSON document %d %s", t.count, problem), fix}
}
