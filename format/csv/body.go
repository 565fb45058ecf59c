package csv

import (
	"bytes"
	"slices"

	"github.com/clinkctl/clinkctl/format"
)

// fileHead is what a dialect knows about the head of the file that it reads.
type fileHead struct {
	size, lines int
	// rows are the raw fields of the header and of the lines that skip_after_header skips.
	rows [][]string
	// start is the header's first bytes, by which to find a repetition that must be refused, or nil.
	start []byte
}

// Below returns the format for the records below a head. With looseQuotes, a quote inside an
// unquoted field is text.
func (f *Format) Below(head []byte, looseQuotes bool) format.Text {
	below, d := *f, *f.dialect
	below.dialect, d.looseQuotes = &d, looseQuotes
	d.head = fileHead{size: len(head), lines: bytes.Count(head, lineFeed)}
	if from, _ := f.skipped(head); f.hasHeader && from < len(head) {
		g := parseGrid(*f.dialect, lineEnded(head[from:]))
		for _, r := range g.rows {
			d.head.rows = append(d.head.rows, r.cells)
		}

		// A single column may well have its name as a value.
		if len(g.rows) > 0 && g.rows[0].filled() > 1 && !f.given("repeated_headers") {
			const maxSearched = 32 // bytes.Contains is fastest for a short text
			line := bytes.TrimRight(g.text[g.rows[0].start:g.rows[0].end], "\r\n")
			d.head.start = bytes.Clone(line[:min(len(line), maxSearched)])
		}
	}
	d.keepCR = d.dump == mysqlDump && !bytes.HasSuffix(head, []byte("\r\n"))
	if d.skipRepeated {
		d.parity = false
	}
	return &below
}

// FooterLines returns the option skip_footer, which the caller applies.
func (f *Format) FooterLines() int { return f.skipFooter }

// SourceOnly returns those of the given options that have no meaning for a sink.
func (f *Format) SourceOnly() []string {
	return slices.DeleteFunc([]string{"skip_footer", "skip_after_header", "repeated_headers", "trailing_delimiter", "mixed_line_ends", "dump"},
		func(name string) bool { return !f.given(name) })
}

// repeatedHeader returns the end of the line at b[i] if it repeats a row of the head, and 0
// otherwise. Files that were concatenated each bring their byte order mark.
func (d *dialect) repeatedHeader(b []byte, i int) int {
	if len(b) > i && b[i] == format.BOM[0] && bytes.HasPrefix(b[i:], []byte(format.BOM)) {
		i += len(format.BOM)
	}
	for _, cells := range d.head.rows {
		if i == len(b) || cells[0] != "" && b[i] != cells[0][0] && b[i] != d.quote && !d.trim && !d.cells {
			continue // as for nearly every record
		}
		for k, at := 0, i; k < len(cells); k++ {
			f, next, how := d.scan(b, at)
			if how > recordOver || string(b[f.from:f.to]) != cells[k] || (how == recordOver) != (k == len(cells)-1) {
				break
			}
			at = next
			if how == recordOver {
				return next
			}
		}
	}
	return 0
}

// headerStart is skipBlank above the header, which is not a repetition of itself.
func (d *dialect) headerStart(b []byte, i int) int {
	above := *d
	above.skipRepeated = false
	return above.skipBlank(b, i)
}

// skipLines returns the position n lines after b[at], or len(b) and false if b ends first.
func skipLines(b []byte, at, n int) (int, bool) {
	for range n {
		i := bytes.IndexByte(b[at:], '\n')
		if i < 0 {
			return len(b), false
		}
		at += i + 1
	}
	return at, true
}

// passTrailing makes a delimiter directly before the line end part of that line end, if the option
// trailing_delimiter is set. It takes and returns the results of scan.
func (d *dialect) passTrailing(b []byte, next int, how outcome) (int, outcome) {
	if d.trailing && how == delimited {
		if f, end, after := d.scan(b, next); after == recordOver && !f.quoted && f.from == f.to {
			return end, recordOver
		}
	}
	return next, how
}
