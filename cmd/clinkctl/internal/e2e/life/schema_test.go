package life_test

import (
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// shape is the columns that the source's next file has besides the fixed ones.
type shape struct {
	columns []string
	added   int
	scale   int  // of kg
	fixed   bool // a destination cannot change a column's scale
}

// row is the text of each value that is not NULL.
type row map[string]string

func (l *life) newColumn(j *job, _ int) {
	if l.Evolving {
		l.shape.added++
		l.shape.columns = append(l.shape.columns, fmt.Sprint("c", l.shape.added))
		l.addFile(j, false)
	}
}

// absentColumn adds one file that lacks a column.
func (l *life) absentColumn(j *job, n int) {
	if l.Evolving {
		all := l.shape.columns
		l.shape.columns = slices.Delete(slices.Clone(all), n%len(all), n%len(all)+1)
		l.addFile(j, false)
		l.shape.columns = all
	}
}

func (l *life) widerValue(j *job, _ int) {
	if l.Evolving && !l.shape.fixed {
		l.shape.scale = min(l.shape.scale+5, 15)
		l.addFile(j, false)
	}
}

// sourceText returns a CSV file with the rows of f, and remembers their values.
func (l *life) sourceText(f *file) string {
	names := append(l.fixedColumns(), l.shape.columns...)
	text := strings.Join(names, ",") + "\n"
	for _, id := range f.rows {
		r, fields := row{}, []string{}
		for _, name := range names {
			switch r[name] = strconv.Itoa(id); {
			case name == "region":
				r[name] = strconv.Itoa(id % 2)
			case name == "batch":
				r[name] = f.name
			case name == "kg" && l.shape.scale > 0:
				r[name] += "." + strings.Repeat("7", l.shape.scale)
			}
			fields = append(fields, r[name])
		}
		l.values[id] = r
		text += strings.Join(fields, ",") + "\n"
	}
	return text
}

// countRows compares the lines of a CSV text with the source's values, and adds its rows to counts.
func (l *life) countRows(counts map[int]int, lines []string) map[int]int {
	if len(lines) == 0 {
		return counts
	}
	names := strings.Split(lines[0], ",")
	for _, line := range lines[1:] {
		got := row{}
		for i, value := range strings.Split(line, ",") {
			if value != "" {
				got[names[i]] = value
			}
		}
		id, err := strconv.Atoi(got["id"])
		l.must(err)
		if !maps.EqualFunc(got, l.values[id], sameNumber) {
			l.t.Fatalf("a row is %v, want %v", got, l.values[id])
		}
		counts[id]++
	}
	return counts
}

func sameNumber(a, b string) bool {
	x, _ := new(big.Rat).SetString(a)
	y, _ := new(big.Rat).SetString(b)
	return x != nil && y != nil && x.Cmp(y) == 0
}
