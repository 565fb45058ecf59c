package csv

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// This file refuses a file if the line that is read as the header may be above the real one. Unlike
// findHeader, it has evidence for both readings.

var (
	// numberLabel matches what may name a column although it has only digits: 2024, 2023/24 and 15-64.
	numberLabel = regexp.MustCompile(`^(\d{1,4}|\d{1,3}(\+| ?- ?\d{1,3})|(19|20)\d\d ?[-/] ?(19|20)?\d\d)$`)
	// period matches a year, a span of years or a date.
	period = regexp.MustCompile(`^(19|20)\d\d([-/]|$)|^\d\d?[-./]\d\d?[-./](19|20)\d\d$`)
	// yearMonth matches a six-digit period, such as 202401.
	yearMonth = regexp.MustCompile(`^ *(19|20)\d\d(0[1-9]|1[0-2]) *$`)
)

// isUnlikelyName reports whether field i of a header looks like a value.
func isUnlikelyName(names []string, i int) bool {
	isLabel := i > 0 && (numberLabel.MatchString(names[i]) || isOneOfPeriods(names, names[i]))
	return isValue(names[i]) && !isLabel
}

// isOneOfPeriods reports whether a cell is one of several six-digit periods in its row. A single one
// is more likely the date of a record.
func isOneOfPeriods(row []string, cell string) bool {
	isAnother := func(other string) bool { return other != cell && yearMonth.MatchString(other) }
	return yearMonth.MatchString(cell) && slices.ContainsFunc(row, isAnother)
}

// repeatsPeriods reports whether a header has six-digit periods, and a record has one below each.
func repeatsPeriods(header, record []string) (found bool) {
	for i, name := range header {
		if !isOneOfPeriods(header, name) {
			continue
		}
		if i >= len(record) || !yearMonth.MatchString(record[i]) {
			return false
		}
		found = true
	}
	return found
}

// hasMeasures reports whether a row has values that would not name columns, as periods and ranges do.
func (r gridRow) hasMeasures() bool {
	return isValue(r.cells[0]) || slices.ContainsFunc(r.cells, func(cell string) bool {
		isRange := numberLabel.MatchString(cell) && strings.ContainsAny(cell, "+-")
		return isValue(cell) && !period.MatchString(cell) && !isRange && !isOneOfPeriods(r.cells, cell)
	})
}

// likelyHeader returns the index of the first row that is as full as the records below it, or -1. If that
// is a record, it is the fullest row above.
func likelyHeader(rows []gridRow) int {
	usual, fullest := usualFill(rows), -1
	for i, r := range rows[:min(len(rows), maxTitleRows)] {
		filled := r.filled()
		switch {
		case r.malformed:
		case filled > 1 && r.hasMeasures():
			if filled >= usual {
				return fullest
			}
		case filled >= usual, filled == usual-1 && filled > 1 && r.cells[0] == "": // the labels of rows need no name
			return i
		case filled > 1 && (fullest < 0 || filled >= rows[fullest].filled()):
			fullest = i
		}
	}
	return fullest
}

// widerHeader returns the likely header among rows, if it has more fields than width, as most rows below it do.
func widerHeader(rows []gridRow, width int) (r gridRow, ok bool) {
	i := likelyHeader(rows)
	if i < 0 {
		return r, false
	}
	r, below := rows[i], rows[i+1:]
	return r, r.filled() > width && 2*fitting(below, len(r.cells)) > len(below)
}

// adviseHeader offers the options that make r the header. skipped is the number of lines before the grid.
func (g grid) adviseHeader(r gridRow, skipped int) advice.Text {
	lines := skipped + bytes.Count(g.text[:r.start], lineFeed)
	fix := set("skip: %d", lines)
	for i := range r.cells {
		if isUnlikelyName(r.cells, i) {
			fix = set("skip: %d, header: true", lines)
		}
	}
	return advice.Textf("if the header is %.60q on line %d, %s", strings.Join(r.cells, string(g.delimiter)), lines+1, fix)
}

// checkHeader refuses a header if a row below it looks more like one.
func (d *detection) checkHeader() {
	g := d.grid
	f := d.format
	header := d.grid.header()
	body := d.grid.body()
	if !f.hasHeader || len(body) == 0 || header.matches(d.Columns) > 0 {
		return
	}
	isConfirmed := f.given("skip") && (f.skip == 0 || f.given("header"))
	if r, ok := widerHeader(body, g.width()); ok && !f.longRows && !isConfirmed {
		d.refuse(d.lineOf(g.header()), "most records have more fields than the header; %s", g.adviseHeader(r, d.above))
		return
	}
	if f.given("header") {
		return
	}
	if repeatsPeriods(header.cells, body[0].cells) {
		d.refuse(d.lineOf(g.header()), "the header has periods where the first record does; %s if the file has no header, or %s to confirm", set("header: false"), set("header: true"))
		return
	}
	if strings.HasPrefix(header.cells[0], "# ") && !f.given("skip") && !slices.ContainsFunc(body[0].cells, isValue) {
		d.refuse(d.lineOf(g.header()), "the header looks like a comment; %s, or %s to confirm", g.adviseHeader(body[0], d.above), set("skip: %d", d.above+g.titleLines()))
		return
	}
	d.checkUnnamed()
	d.checkSecondTable()
}

// maxLabelRows is the most rows of labels and values, below the first, that are taken for a title.
const maxLabelRows = 8

// checkSecondTable is the part of checkHeader for a title that is as wide as the table, and ends with a blank row.
func (d *detection) checkSecondTable() {
	g, above := d.grid, d.grid.header()
	for i, r := range g.body()[:min(len(g.body()), maxLabelRows)] {
		separated := r.isSeparatedFrom(above)
		above = r
		if !separated || d.format.skipAfter != 0 {
			continue
		}
		hasOtherNames := r.filled() == g.width() && !r.hasMeasures() && !slices.Equal(r.cells, g.header().cells)
		if hasOtherNames && g.typedBelow(r, g.body()[i+1:]) {
			d.refuse(d.lineOf(g.header()), "a table seems to start below a blank row; %s, or %s to confirm the first", g.adviseHeader(r, d.above), set("header: true"))
			return
		}
	}
}

// checkUnnamed is the part of checkHeader for a header that leaves fields unnamed.
func (d *detection) checkUnnamed() {
	g := d.grid
	header := d.grid.header()
	body := d.grid.body()
	named := header.filled()
	isOnlyIndexUnnamed := named == g.width()-1 && header.cells[0] == ""
	if named == g.width() || isOnlyIndexUnnamed || named >= usualFill(body) {
		return
	}
	mostlyUnnamed := 2*named < g.width() || named == 1
	const text = "the header leaves %d of %d fields unnamed and may be a title; %s, or %s to confirm it"
	switch i := likelyHeader(body); {
	case i >= 0 && body[i].filled() > named && (mostlyUnnamed || g.headsValues(body[i], body[i+1:])):
		d.refuse(d.lineOf(g.header()), text, g.width()-named, g.width(), g.adviseHeader(body[i], d.above), set("header: true"))
	case named == 1 && g.width() > 2:
		first := body[slices.IndexFunc(body, func(r gridRow) bool { return r.filled() > 1 })]
		fix := set("skip: %d, header: false", d.above+bytes.Count(g.text[:first.start], lineFeed))
		d.refuse(d.lineOf(g.header()), text, g.width()-named, g.width(), advice.Textf("if the table has no header, %s", fix), set("header: true"))
	}
}

// headsValues is typedBelow for a row whose names may also be periods.
func (g grid) headsValues(r gridRow, below []gridRow) bool {
	return g.typedBelow(r, below) || slices.ContainsFunc(r.cells, period.MatchString) && len(below) > 0 && !slices.ContainsFunc(below[0].cells, period.MatchString)
}

// checkMergedHeader refuses a sheet whose first record repeats some names of the header,
// as it does below cells that are merged over two rows.
func (d *detection) checkMergedHeader() {
	g := d.grid
	f := d.format
	names := d.grid.header().cells
	body := d.grid.body()
	if !f.cells || !f.hasHeader || f.given("skip_after_header") || len(body) == 0 || slices.Equal(names, body[0].cells) {
		return
	}
	for c, cell := range body[0].cells {
		if c < len(names) && cell == names[c] && cell != "" && !isValue(cell) {
			d.refuse(d.lineOf(g.header()), "the header seems to have two rows; %s, or %s if that is data", g.adviseHeader(body[0], d.above), set("skip_after_header: 0"))
			return
		}
	}
}
