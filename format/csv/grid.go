package csv

import (
	"bytes"
	"slices"
	"strings"
)

const (
	gridRows     = 1000 // records that detection examines
	maxTitleRows = 50   // non-blank lines above a header
)

// grid is the start of a file, parsed leniently in one candidate dialect.
type grid struct {
	*dialect
	text  []byte
	rows  []gridRow // without blank lines
	title int       // number of rows above the header

	unsettled bool // see mayBeUnquoted
}

type gridRow struct {
	cells      []string // without the outer quotes, but not unescaped
	start, end int
	empty      bool // it has only delimiters
	malformed  bool
}

func parseGrid(d dialect, text []byte) grid {
	d.stops = [256]bool{}
	d.prepare()
	g, all := grid{dialect: &d, text: text}, string(text)
	for i := d.skipBlank(text, 0); i < len(text) && len(g.rows) < gridRows; i = d.skipBlank(text, i) {
		r := gridRow{start: i, empty: d.emptyRow(text, i) > 0, cells: make([]string, 0, min(g.width(), len(text)-i))}
		for how := delimited; how == delimited; {
			var f field
			if f, i, how = d.scan(text, i); how == cutOff {
				return g
			}
			r.cells, r.malformed = append(r.cells, all[f.from:max(f.from, f.to)]), how > cutOff
		}
		if r.malformed {
			rest := bytes.IndexByte(text[i:], '\n')
			if rest < 0 {
				return g
			}
			i += rest + 1
		}
		r.end = i
		g.rows = append(g.rows, r)
	}
	return g
}

// header returns the header or, in a file without one, the first record.
func (g grid) header() gridRow {
	if len(g.rows) == 0 {
		return gridRow{}
	}
	return g.rows[g.title]
}

func (g grid) body() []gridRow {
	if !g.hasHeader || len(g.rows) == 0 {
		return g.rows
	}
	rows := g.rows[g.title+1:]
	start, _ := skipLines(g.text, g.header().end, g.skipAfter)
	for len(rows) > 0 && rows[0].start < start {
		rows = rows[1:]
	}
	return rows
}

func (g grid) width() int { return len(g.header().cells) }

func (g grid) titleLines() int {
	if g.title == 0 {
		return 0
	}
	return bytes.Count(g.text[:g.header().start], lineFeed)
}

func (g grid) malformed() int { return countFunc(g.rows, func(r gridRow) bool { return r.malformed }) }

// fitting counts the well-formed rows that have a given number of fields.
func fitting(rows []gridRow, width int) int {
	return countFunc(rows, func(r gridRow) bool { return !r.malformed && len(r.cells) == width })
}

// regular reports whether the grid is a rectangle of several columns.
func (g grid) regular() bool {
	return g.width() > 1 && fitting(g.rows[g.title:], g.width()) == len(g.rows)-g.title
}

// score ranks candidate delimiters: by declared columns found, by how consistent the records are, by
// fewest skipped rows and by width.
func (g grid) score(declared []string) []int {
	tenths := 0
	rows := g.rows[g.title:]
	if g.width() > 1 && !g.header().malformed {
		tenths = (10*fitting(rows, g.width()) + len(rows) - 1) / len(rows)
	}
	return []int{g.header().matches(declared), tenths, -g.title, g.width()}
}

// column returns the non-NULL values of field c.
func (g grid) column(c int, rows []gridRow) (values []string) {
	for _, r := range rows {
		if c < len(r.cells) && r.cells[c] != "" && !g.isNull([]byte(r.cells[c])) && !g.isInvalidCell([]byte(r.cells[c])) {
			values = append(values, r.cells[c])
		}
	}
	return values
}

// findHeader looks for a header below title, comment and blank rows. A wrong choice would lose rows,
// so everything above it must be sparse and something must confirm it: the declared columns, a blank
// line or comment above it, or a column of numbers or dates below it. If the job asserts that the
// first row is the header, numbers and dates are not enough.
func (g *grid) findHeader(declared []string, asserted bool) {
	if len(g.rows) < 2 || g.rows[0].matches(declared) > 0 {
		return
	}
	widest := 0 // most cells filled in a title row
	for i := 1; i < min(len(g.rows), maxTitleRows+1); i++ {
		above, r, below := g.rows[i-1], g.rows[i], g.rows[i+1:]
		comment := g.isComment(i - 1)
		if above.filled() > 1 && isValue(above.cells[0]) {
			return // a record
		}
		if !comment {
			widest = max(widest, above.filled())
		}
		if r.malformed || r.filled() <= max(1, widest) || g.isComment(i) || 2*fitting(below, len(r.cells)) < len(below) {
			continue
		}
		separated := comment || above.empty || above.end < r.start
		named := r.filled() >= len(r.cells)-1 && !slices.ContainsFunc(r.cells, isNoName) && !isValue(r.cells[0])
		titled := !asserted && g.rows[0].filled() == 1 && g.rows[0].cells[0] != ""
		switch {
		case 2*r.matches(declared) > len(declared),
			named && separated && (widest == 0 || widest == 1 && (i <= 2 || i < len(below))),
			named && (separated || titled) && g.typedBelow(r, below):
			g.title = i
		case 2*r.filled() <= len(r.cells):
			continue // a padded row such as "Author:,Ann,,"
		}
		return
	}
}

// isNoName reports whether a cell is a value other than a year or a similarly short integer.
func isNoName(cell string) bool {
	return isValue(cell) && (len(cell) > 4 || strings.Trim(cell, "0123456789") != "")
}

// isComment reports whether row i starts with #, and is not a header such as "#,name" or "# id,name".
func (g grid) isComment(i int) bool {
	r, below := g.rows[i], g.rows[i+1:]
	if strings.HasPrefix(r.cells[0], "# ") && len(below) > 1 && !slices.ContainsFunc(below[0].cells, isValue) && g.typedBelow(below[0], below[1:]) {
		return true
	}
	return strings.HasPrefix(r.cells[0], "#") && (r.filled() == 1 || 2*fitting(below, len(r.cells)) < len(below))
}

// hasKey reports whether some column has a value in every record that is not empty.
func (g grid) hasKey() bool {
	records := slices.DeleteFunc(slices.Clone(g.body()), func(r gridRow) bool { return r.empty })
	for c := range g.width() {
		if len(g.column(c, records)) == len(records) {
			return len(records) > 0
		}
	}
	return false
}

// typedBelow reports whether a name in r heads a column of numbers, dates or times.
func (g grid) typedBelow(r gridRow, below []gridRow) bool {
	for c, name := range r.cells {
		if values := g.column(c, below); name != "" && !isValue(name) && len(values) > 0 && every(values, isValue) {
			return true
		}
	}
	return false
}

func (r gridRow) filled() int {
	return countFunc(r.cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

// firstFilled returns the first field that has a value, or -1.
func (r gridRow) firstFilled() int {
	return slices.IndexFunc(r.cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

// isSeparatedFrom reports whether a blank line or an empty row precedes r. above is the previous row.
func (r gridRow) isSeparatedFrom(above gridRow) bool { return above.empty || above.end < r.start }

// usualFill returns how many cells most rows fill, among those that fill several. Without any, it is 1.
func usualFill(rows []gridRow) int {
	counts, usual := map[int]int{}, 0
	for _, r := range rows {
		if n := r.filled(); n > 1 {
			counts[n]++
			if counts[n] > counts[usual] || counts[n] == counts[usual] && n > usual {
				usual = n
			}
		}
	}
	return max(1, usual)
}

// matches counts the declared columns that the row names.
func (r gridRow) matches(declared []string) int {
	if len(declared) == 0 {
		return 0
	}
	names := map[string]bool{}
	for _, cell := range r.cells {
		names[looseName(cell)] = true
	}
	return countFunc(declared, func(name string) bool { return names[looseName(name)] })
}

func countFunc[T any](all []T, is func(T) bool) (n int) {
	for _, v := range all {
		if is(v) {
			n++
		}
	}
	return n
}

// emptyRow returns the end of the line at b[i] if it consists of delimiters or of spaces, and 0 otherwise.
func (d *dialect) emptyRow(b []byte, i int) int {
	at := i
	for bytes.HasPrefix(b[at:], d.delimiter) {
		at += len(d.delimiter)
	}
	if at == i {
		at = len(b) - len(bytes.TrimLeft(b[i:], " "))
	}
	if at == i || at == len(b) || !isBlank(b, at) {
		return 0
	}
	return at + bytes.IndexByte(b[at:], '\n') + 1
}
