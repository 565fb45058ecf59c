package textinput

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
)

// usualWrapper matches the paths at which APIs put their records, and records seldom have a list.
var usualWrapper = regexp.MustCompile(`(?i)(^|\.)(data|results?|records|rows|value|hits)$`)

// Wrapper describes a JSON object that seems to hold records rather than to be one.
type Wrapper struct {
	Arrays  []Array // of objects, the likeliest first
	Tabular bool    // it has rows as arrays, or consists of columns
	Cut     bool    // the text ends before the object does
}

// Array is an array in a JSON object.
type Array struct {
	Path   string
	Length int
}

// WrapperOf examines the first object of a file. start may end anywhere, and ext is as in Sample. If the
// file may have several objects, only an array with a usual name counts.
func WrapperOf(start []byte, ext string) Wrapper {
	text := bytes.TrimPrefix(start, []byte("\ufeff"))
	w := wrapperReader{Decoder: json.NewDecoder(bytes.NewReader(text)), text: text}
	if first, _ := w.Token(); first != json.Delim('{') {
		return Wrapper{}
	}
	sizes, ended := w.object("")
	w.Cut = !ended && w.elements < maxExamined
	hasColumns := len(sizes) > 1 && sizes[0] > 1 && slices.Min(sizes) == slices.Max(sizes)
	w.Tabular = w.Tabular || hasColumns
	isUnusual := func(a Array) bool { return !usualWrapper.MatchString(a.Path) }
	mayHaveOthers := ended && w.More() || ext == "ndjson" || ext == "jsonl"
	if mayHaveOthers {
		w.Arrays = slices.DeleteFunc(w.Arrays, func(a Array) bool { return w.hasID || isUnusual(a) })
		w.Tabular = false
	}
	slices.SortStableFunc(w.Arrays, func(a, b Array) int {
		if isUnusual(a) == isUnusual(b) {
			return cmp.Compare(b.Length, a.Length)
		} else if isUnusual(a) {
			return 1
		}
		return -1
	})
	return w.Wrapper
}

// wrapperReader is the state of WrapperOf. Its methods read a value after its opening bracket, and
// report whether they reached its end.
type wrapperReader struct {
	*json.Decoder
	Wrapper
	text  []byte
	hasID bool

	elements int // of all arrays so far
}

// maxExamined is the number of array elements after which an object counts as cut off for good.
const maxExamined = 1 << 20

// object also returns the number of entries of each member, which is 0 for a scalar.
func (w *wrapperReader) object(prefix string) (sizes []int, ended bool) {
	for w.More() {
		token, _ := w.Token() // the next call fails too
		key, _ := token.(string)
		w.hasID = w.hasID || slices.Contains([]string{"id", "Id", "ID", "_id"}, prefix+key)
		value, err := w.Token()
		size, ok := 0, err == nil
		switch value {
		case json.Delim('{'):
			var members []int
			members, ok = w.object(prefix + key + ".")
			size = len(members)
		case json.Delim('['):
			size, ok = w.array(prefix + key)
		}
		if !ok {
			return nil, false
		}
		sizes = append(sizes, size)
	}
	_, err := w.Token()
	return sizes, err == nil
}

func (w *wrapperReader) array(path string) (length int, ended bool) {
	elements := bytes.TrimLeft(w.text[w.InputOffset():], jsonSpace)
	for ended = true; ended && w.More(); length++ {
		w.elements++
		ended = w.elements < maxExamined && w.Decode(new(json.RawMessage)) == nil
	}
	if bytes.HasPrefix(elements, []byte("{")) || length == 0 && usualWrapper.MatchString(path) {
		w.Arrays = append(w.Arrays, Array{path, length})
	}
	w.Tabular = w.Tabular || bytes.HasPrefix(elements, []byte("[")) && length > 1
	_, err := w.Token()
	return length, ended && err == nil
}
