package csv

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// This file recognizes lines that are probably not records. Dropping them takes an option.

var (
	underline = regexp.MustCompile(`^[-=+ ]+$`)
	unit      = regexp.MustCompile(`[(\[%°/\pS]|^(k?g|[kcm]?m|m?s|min|h|m?l|pcs|USD|EUR|GBP|CHF)$`)
)

// checkBelowHeader refuses an underline or a row of units.
func (d *detection) checkBelowHeader() {
	g, f := d.grid, d.format
	body := g.body()
	if !f.hasHeader || f.given("skip_after_header") || len(body) == 0 || body[0].malformed {
		return
	}

	first := body[0]
	if len(first.cells) != g.width() || slices.ContainsFunc(first.cells, isValue) || slices.Equal(first.cells, g.header().cells) {
		return
	}

	// Words above columns of numbers may be odd values, unless their row has nothing else, or they are known units.
	labels, others, hasUnit := 0, 0, false
	for c := range first.cells {
		label, values := g.column(c, body[:1]), g.column(c, body[1:])
		switch {
		case len(label) == 0 || format.IsNullWord([]byte(label[0])):
		case len(values) > 0 && every(values, isValue):
			labels++
			hasUnit = hasUnit || unit.MatchString(label[0])
		default:
			others++
		}
	}
	isUnits := g.width() > 1 && (labels > 0 && others == 0 || labels > 1 && hasUnit)
	isUnderline := every(first.cells, underline.MatchString) && strings.Contains(strings.Join(first.cells, " "), "--")

	if isUnits || isUnderline {
		d.refuse(d.lineOf(first), "the line below the header looks like an underline or units; %s to drop it, or %s if it is data",
			set("skip_after_header: %d", bytes.Count(g.text[g.header().end:first.end], lineFeed)), set("skip_after_header: 0"))
	}
}

// mayRepeatHeader reports whether the records of a chunk must be passed to refusesHeaderAt.
func (d *dialect) mayRepeatHeader(chunk []byte) bool {
	return d.head.start != nil && bytes.Contains(chunk, d.head.start)
}

// refusesHeaderAt reports whether the record at b[start] equals the header, and no option says what that means.
func (d *dialect) refusesHeaderAt(b []byte, start int) bool {
	return d.head.start != nil && d.repeatedHeader(b, start) > 0
}

func refuseRepeatedHeader(start int) *format.DataError {
	return advise(&format.DataError{Offset: int64(start), Start: int64(start), Reason: advice.Plain("the record equals the header")},
		advice.Textf("%s to drop repeated headers, or %s if it is data", set("repeated_headers: skip"), set("repeated_headers: keep")))
}

// detectTrailingDelimiter accepts an empty field beyond the header's if every record has one. In
// only some records, it could be the sign of a delimiter inside a value.
func (d *detection) detectTrailingDelimiter() {
	g, f := d.grid, d.format
	width := g.width()
	if !f.hasHeader {
		width = len(f.names)
	}
	inHeader := f.hasHeader && width > 1 && g.header().cells[width-1] == ""
	if inHeader {
		width--
	}
	trailing := func(r gridRow) bool {
		return !r.malformed && len(r.cells) == width+1 && bytes.HasSuffix(bytes.TrimRight(g.text[r.start:r.end], "\r\n"), g.delimiter)
	}
	switch {
	case f.given("trailing_delimiter") || f.longRows || width == 0 || len(g.body()) == 0 || !every(g.body(), trailing):
	case inHeader && (d.Passthrough || len(d.Columns) > 0):
	case inHeader:
		d.Options["trailing_delimiter"] = "true"
	case d.Passthrough:
		d.refuse(d.lineOf(g.body()[0]), "records end with a delimiter that the header lacks; %s to remove it", set("trailing_delimiter: true"))
	default:
		d.Options["trailing_delimiter"] = "true"
		if len(g.body()) == 1 {
			d.warn("the only record has an empty field beyond the header's, which is ignored; %s to confirm", set("trailing_delimiter: true"))
		}
	}
}

// explain improves the advice of an error if its record seems not to be data. chunk starts at
// offset at of the file, and the error's offsets are in chunk. width is that of the header.
func (d *dialect) explain(e *format.DataError, chunk []byte, at int64, width int) {
	start := int(e.Start)
	end, more := skipLines(chunk, start, maxFooter)
	lines := bytes.Count(chunk[start:end], lineFeed)
	line, _, _ := bytes.Cut(chunk[start:end], lineFeed)
	switch {
	case e.Unterminated, d.refusesHeaderAt(chunk, start):
	case d.escape == 0 && e.Column == "" && e.Value == "" && endsWithBackslash(line):
		advise(e, advice.Textf("%s; otherwise %s", adviceEscapedBreak, e.Advice))

	case (!more || end == len(chunk)) && d.notes(chunk[start:]) == lines && lines > 0:
		advise(e, advice.Textf("if this is the file's footer, %s", d.adviseFooter(lines)))
	case len(d.head.rows) > 0 && at == int64(d.head.size) && start < maxHead && e.Column == "" && e.Value == "":
		d.explainWidth(e, chunk, width)
	}
}

// explainWidth advises on a record among the first of a file whose width is not the header's.
func (d *dialect) explainWidth(e *format.DataError, chunk []byte, width int) {
	above := bytes.Count(chunk[:e.Start], lineFeed)
	if above > maxTitleRows {
		return
	}
	end, _ := skipLines(chunk, int(e.Start), maxTitleRows)
	g := parseGrid(*d, chunk[e.Start:min(end, int(e.Start)+maxHead)])
	if r, ok := widerHeader(g.rows, width); ok {
		advise(e, advice.Textf("%s; otherwise quote fields that contain a delimiter", g.adviseHeader(r, d.head.lines+above)))
	}
}
