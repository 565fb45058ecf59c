package runstate

import (
	"bytes"
	"fmt"
	"slices"
)

// ReplacePlans returns the lines of a valid journal with the plans of b, which describes the same run.
func ReplacePlans(lines []byte, b *Begun) ([]byte, error) {
	// The rest of b cannot be used, because later records change it.
	first, rest, _ := bytes.Cut(lines, []byte("\n"))
	r, err := decodeLine("", recordOf(first), true, nil)
	if err != nil {
		return nil, fmt.Errorf("decode the first record: %w", err)
	}
	r.Begun.Plan = b.Plan
	r.Begun.Base = b.Base
	for i := range r.Begun.Streams {
		r.Begun.Streams[i].Plan = b.Streams[i].Plan
	}

	replaced, err := firstLine(r)
	if err != nil {
		return nil, err
	}

	sum := chain(0, recordOf(replaced))
	for line := range bytes.Lines(rest) {
		replaced, sum = appendLine(replaced, sum, recordOf(line))
	}
	return replaced, nil
}

// SameProgress reports whether two valid journals of one run have the same records after the first.
func SameProgress(a, b []byte) bool {
	newline := []byte("\n")
	return slices.EqualFunc(bytes.Split(a, newline)[1:], bytes.Split(b, newline)[1:], func(x, y []byte) bool {
		return bytes.Equal(recordOf(x), recordOf(y))
	})
}

// recordOf returns the JSON of a line.
func recordOf(line []byte) []byte {
	_, text, _ := bytes.Cut(line, []byte(" "))
	return bytes.TrimSuffix(text, []byte("\n"))
}
