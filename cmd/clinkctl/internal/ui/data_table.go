package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rivo/uniseg"
)

// minDataWidth is the width to which FitData may cut a column. It shows a date or a short word in full.
const minDataWidth = 10

// FitData renders rows of data below their header, within width if one column allows that. It cuts the
// widest columns first, but never a right-aligned number. Columns that still do not fit continue in
// another table below. The texts must not have control characters.
func FitData(columns []Column, rows [][]string, width int) string {
	whole := Grid{Columns: slices.Clone(columns), Rows: rows}
	whole.Measure()

	var tables []string
	for first := 0; first < len(columns); {
		end := first + countFitting(whole.Columns[first:], width)
		part := Grid{Columns: whole.Columns[first:end]}
		for _, row := range rows {
			part.Rows = append(part.Rows, row[first:end])
		}

		part.narrow(width)
		tables = append(tables, part.dataText())
		first = end
	}
	return strings.Join(tables, "\n")
}

// leastWidth returns the width below which a column of data is not cut.
func (c Column) leastWidth() int {
	if c.Right {
		return c.width
	}
	return min(c.width, max(minDataWidth, c.MinWidth, uniseg.StringWidth(c.Header)))
}

// countFitting returns how many of the columns fit side by side if they are cut, but at least 1.
func countFitting(columns []Column, width int) int {
	used := -gap
	for i, c := range columns {
		used += gap + c.leastWidth()
		if used > width {
			return max(i, 1)
		}
	}
	return len(columns)
}

// narrow lowers a common limit on the widths of the columns until the grid fits.
func (g *Grid) narrow(width int) {
	for limit := width; limit > 0 && g.Width() > width; limit-- {
		for i, c := range g.Columns {
			g.Columns[i].width = max(c.leastWidth(), min(c.width, limit))
		}
	}
}

// dataText renders the header, a rule and the rows.
func (g *Grid) dataText() string {
	var rule []string
	for _, c := range g.Columns {
		rule = append(rule, strings.Repeat("-", c.width))
	}

	var text strings.Builder
	for _, row := range append([][]string{g.Headers(), rule}, g.Rows...) {
		cells := make([]string, len(row))
		for i, c := range g.Columns {
			cells[i] = cutEnd(row[i], c.width)
		}
		fmt.Fprintln(&text, g.Line(cells))
	}
	return text.String()
}

// cutEnd replaces the end of text with dots if it is wider than width.
func cutEnd(text string, width int) string {
	const dots = ".."
	if uniseg.StringWidth(text) <= width {
		return text
	}

	end, used := 0, len(dots)
	for clusters := uniseg.NewGraphemes(text); clusters.Next(); {
		used += clusters.Width()
		if used > width {
			break
		}
		_, end = clusters.Positions()
	}
	return text[:end] + dots
}
