package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rivo/uniseg"
)

// Grid is a text table that shrinks to fit a narrow terminal.
type Grid struct {
	Columns []Column
	Rows    [][]string // indexed by row, then column
}

// Column is a column of a grid.
type Column struct {
	Header      string
	Right       bool // right-aligned
	ShrinkOrder int  // columns shrink in this order; 0 means never
	MinWidth    int  // truncate down to this width; 0 drops the column instead
	width       int  // set by Measure
}

const gap = 2 // between columns

// Measure makes each column as wide as its widest text.
func (g *Grid) Measure() {
	for i := range g.Columns {
		c := &g.Columns[i]
		c.width = uniseg.StringWidth(c.Header)
		for _, row := range g.Rows {
			c.width = max(c.width, uniseg.StringWidth(row[i]))
		}
	}
}

// Width returns the width of a row in terminal cells. Call Measure first.
func (g *Grid) Width() int {
	width := -gap
	for _, c := range g.Columns {
		width += c.width + gap
	}
	return width
}

// Fit truncates or drops columns until the grid fits in width, if possible.
func (g *Grid) Fit(width int) {
	for give := 1; g.Width() > width; give++ {
		i := slices.IndexFunc(g.Columns, func(c Column) bool { return c.ShrinkOrder == give })
		if i < 0 {
			return
		}
		if c := &g.Columns[i]; c.MinWidth > 0 {
			c.width = min(c.width, max(c.MinWidth, c.width-(g.Width()-width)))
			continue
		}
		g.Columns = slices.Delete(g.Columns, i, i+1)
		for n := range g.Rows {
			g.Rows[n] = slices.Delete(g.Rows[n], i, i+1)
		}
	}
}

// Headers returns the header row.
func (g *Grid) Headers() []string {
	var heads []string
	for _, c := range g.Columns {
		heads = append(heads, c.Header)
	}
	return heads
}

// Line renders a row without trailing spaces.
func (g *Grid) Line(row []string) string {
	var line strings.Builder
	for i, c := range g.Columns {
		text := Shorten(row[i], c.width)
		pad := strings.Repeat(" ", c.width-uniseg.StringWidth(text))
		if c.Right {
			text = pad + text
		} else {
			text += pad
		}
		if i > 0 {
			line.WriteString(strings.Repeat(" ", gap))
		}
		line.WriteString(text)
	}
	return strings.TrimRight(line.String(), " ")
}

// Shorten elides the middle of text to fit width: job names differ at the start, keys at the
// end.
func Shorten(text string, width int) string {
	const left = ".."
	if uniseg.StringWidth(text) <= width {
		return text
	}
	var clusters []string
	for rest, state := text, -1; rest != ""; {
		var cluster string
		cluster, rest, _, state = uniseg.FirstGraphemeClusterInString(rest, state)
		clusters = append(clusters, cluster)
	}
	head, tail := clusters[:len(clusters)/2], clusters[len(clusters)/2:]
	for wide := func(c []string) int { return uniseg.StringWidth(strings.Join(c, "")) }; wide(head)+wide(tail)+len(left) > width; {
		if len(head) == 0 && len(tail) == 0 {
			return left[:max(0, width)]
		}
		if wide(head) > wide(tail) {
			head = head[:len(head)-1]
		} else {
			tail = tail[1:]
		}
	}
	return strings.Join(head, "") + left + strings.Join(tail, "")
}

// WriteTable appends aligned rows, or nothing if there are none.
func WriteTable(text *strings.Builder, columns []Column, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	g := Grid{Columns: columns, Rows: rows}
	g.Measure()
	for _, row := range append([][]string{g.Headers()}, rows...) {
		fmt.Fprintln(text, Screen{}.Sanitize(g.Line(row)))
	}
}
