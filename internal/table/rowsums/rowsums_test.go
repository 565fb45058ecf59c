package rowsums

import (
	"slices"
	"strings"
	"testing"
)

// result splits a text into rows at commas, and those into values at spaces.
func result(text string) (rows [][]string) {
	for row := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		rows = append(rows, strings.Fields(row))
	}
	return rows
}

func TestCompare(t *testing.T) {
	for name, c := range map[string]struct {
		source, mirror string
		rows           []int64 // equal, and left at the source and at the mirror
		differs        []bool
	}{
		"both empty":     {"", "", []int64{0, 0, 0}, []bool{false}},
		"empty mirror":   {"0 2 3 7, 1 2 4 8", "", []int64{0, 7, 0}, []bool{true}},
		"another sum":    {"0 2 3 7, 1 2 4 8", "1 2 4 9, 0 2 3 7", []int64{3, 4, 4}, []bool{false, true}},
		"another count":  {"0 2 3 7, 1 2 4 8", "0 2 2 7, 1 2 4 8", []int64{4, 3, 2}, []bool{true, false}},
		"absent bucket":  {"0 2 3 7", "0 2 3 7, 1 2 1 0", []int64{3, 0, 1}, []bool{false, true}},
		"finer source":   {"0 4 1 5, 1 4 1 6, 2 4 1 -7, 3 4 1 8", "0 2 2 -2, 1 2 1 6", []int64{2, 2, 1}, []bool{false, true}},
		"beyond 64 bits": {"0 2 2 18446744073709551615, 1 2 2 3", "0 1 4 18446744073709551618", []int64{4, 0, 0}, []bool{false}},
	} {
		t.Run(name, func(t *testing.T) {
			source, sourceErr := Parse(result(c.source))
			mirror, mirrorErr := Parse(result(c.mirror))
			if sourceErr != nil || mirrorErr != nil {
				t.Fatal(sourceErr, mirrorErr)
			}

			d := Compare(source, mirror)
			if !slices.Equal([]int64{d.Equal, d.Source.Rows, d.Mirror.Rows}, c.rows) || !slices.Equal(d.Source.chosen, c.differs) {
				t.Errorf("got %+v, want the rows %v and the buckets %v", d, c.rows, c.differs)
			}
		})
	}
}

func TestParseRefusesDoubtfulSums(t *testing.T) {
	for _, text := range []string{"0 1 1 1.8e19", "0 1 1 NULL", "0 3 1 1", "0 0 1 1", "2 2 1 1", "-1 2 1 1", "0 2 1 1, 1 4 1 1", "0 32768 1 1"} {
		if _, err := Parse(result(text)); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
