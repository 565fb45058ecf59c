package runstate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// ReplaceBegun returns the lines of a valid journal with b as their first record.
func ReplaceBegun(lines []byte, b *Begun) ([]byte, error) {
	first, rest, _ := bytes.Cut(lines, []byte("\n"))
	var begun struct{ At time.Time }
	if err := json.Unmarshal(recordOf(first), &begun); err != nil {
		return nil, fmt.Errorf("decode the first record: %w", err)
	}

	replaced, err := firstLine(Record{At: begun.At, Begun: b})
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
