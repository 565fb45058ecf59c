package csv

import (
	"bytes"
	"slices"
	"strings"
)

// Many programs write tab-separated values without any quoting. Unless the job or a quoted header
// says otherwise, a quote there is syntax only at the start of a field.

// mayBeUnquoted reports whether a dialect is tab-separated and nothing has settled its quoting.
func (d *dialect) mayBeUnquoted(text []byte) bool {
	first, _, _ := bytes.Cut(text, lineFeed)
	return string(d.delimiter) == "\t" && d.quote == '"' && d.escape == 0 && !d.given("quote") && !d.given("bare_quotes") &&
		!(d.hasHeader && bytes.HasPrefix(first, []byte(`"`)))
}

// withLooseQuotes returns the grid with loose quotes, unless it is valid without them and has a
// field that needs its quotes: a program that quotes does so throughout.
func (g grid) withLooseQuotes() grid {
	if g.malformed() > 0 {
		g.looseQuotes = true
		g.rows = parseGrid(*g.dialect, g.text).rows
		return g
	}
	needsQuotes := func(cell string) bool { return strings.ContainsAny(cell, "\t\n\"") }
	g.looseQuotes = bytes.IndexByte(g.text, g.quote) < 0 || !slices.ContainsFunc(g.rows, func(r gridRow) bool { return slices.ContainsFunc(r.cells, needsQuotes) })
	return g
}

// detectUnquoted turns quoting off if the file cannot be read with it, but every line is a record
// without it. Where both readings are valid, it refuses the file.
func (d *detection) detectUnquoted() {
	g := d.grid
	d.LooseQuotes = g.looseQuotes
	if !g.unsettled || bytes.IndexByte(g.text, g.quote) < 0 {
		return
	}
	in := *g.dialect
	in.quote, in.looseQuotes = 0, false
	plain := parseGrid(in, g.text)
	plain.title = g.title
	if len(plain.rows) <= g.title || !plain.regular() {
		return
	}
	broken, rest := g.malformed(), g.text[g.rows[len(g.rows)-1].end:]
	if len(g.rows) < gridRows && bytes.Contains(bytes.TrimLeft(rest, "\r\n"), lineFeed) && (d.Whole || len(rest) > len(g.text)/2) {
		broken++ // a quote is never closed
	}
	quoted := countFunc(g.rows, func(r gridRow) bool { return !r.malformed && g.startsQuoted(r) })
	switch {
	case broken > 0 && broken >= quoted:
		d.grid, d.LooseQuotes = plain, false
		d.warn(`quotes are read as text, because they do not enclose fields; %s to confirm`, set("quote: none"))
	case !g.startsQuoted(gridRow{end: len(g.text)}) && !bytes.Contains(g.text, []byte{'\n', g.quote}):
		// The sample's only quotes are inside fields, so a later one does not enclose any.
		d.grid, d.LooseQuotes = plain, false
	case slices.ContainsFunc(g.rows, func(r gridRow) bool { return bytes.Count(g.text[r.start:r.end], lineFeed) > 1 }):
		d.refuse(0, `quotes join several lines into one record, although each line has %d fields; %s if the file does not use quoting, or %s to confirm`, g.width(), set("quote: none"), set(`quote: '"'`))
	}
}

// startsQuoted reports whether a field of a row starts with a quote.
func (g grid) startsQuoted(r gridRow) bool {
	return g.text[r.start] == g.quote || bytes.Contains(g.text[r.start:r.end], []byte{g.delimiter[0], g.quote})
}
