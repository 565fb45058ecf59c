package csv

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// This file recognizes the totals and notes that end a report, by comparing them with the records above.

const (
	maxFooter     = 50  // the most lines that are suggested as a footer
	maxBelowTotal = 3   // rows, such as a tax or an average, that look like records but follow a total
	tailLines     = 200 // examined at the end of a file that exceeds the sample
)

// rowCount matches the last line of psql, sqlcmd, SQL*Plus and the like. Below a single column, only its
// text distinguishes it from a record.
var rowCount = regexp.MustCompile(`^(?i)\s*(\(\d+ [^\d,;|\t]+\)|(\d+|no) (rows?|record\(s\)) (selected|affected|in set)\b.*)\s*$`)

// phrase matches words after a number or a colon, as in "(3 rows)" and "Source: ledger".
var phrase = regexp.MustCompile(`[\d:] +\pL`)

// ending is the last rows of a file.
type ending struct {
	grid
	first      []gridRow // the sample's records, unless rows has all
	totalsLine int       // as in textinput.Converted
	usual      int       // cells that a record fills
}

// ending parses the end of the text that is read, followed by some lines of the skipped footer.
func (d *detection) ending(skipped []byte) ending {
	body := d.grid.body()
	e := ending{usual: usualFill(body)}
	text := d.grid.text[body[0].start:]
	if !d.Whole || len(d.grid.rows) == gridRows {
		start, found := textinput.FooterStart(d.End, tailLines)
		if !found { // the first line may be incomplete
			start, _ = skipLines(d.End, 0, 1)
		}
		e.first, text = body, lineEnded(d.End[start:])
	}
	e.grid = parseGrid(*d.grid.dialect, slices.Concat(text, skipped))
	e.comma = e.comma || d.Options["decimal"] == ","
	e.totalsLine = d.TotalsLine - d.format.skipFooter + bytes.Count(skipped, lineFeed)
	return e
}

// lines counts the lines from the start of a row to the end.
func (e ending) lines(r gridRow) int { return bytes.Count(e.text[r.start:], lineFeed) }

// footer returns how many of the last lines are totals and notes.
func (e ending) footer() (lines int) {
	records := len(e.rows)
	for records > 0 && e.isSparse(e.rows[records-1]) {
		records--
	}
	passed := 0 // rows that look like records
	for i, r := range slices.Backward(e.rows) {
		switch {
		case e.lines(r) > maxFooter || passed > maxBelowTotal:
			return lines
		case passed > 0:
			passed++
			if e.isGrandTotal(i) && !e.precedesGroup(i) {
				lines = e.lines(r)
			}
		case r.empty:
			if lines > 0 && lines == e.lines(e.rows[i+1]) {
				lines = e.lines(r)
			}
		case e.isTotal(i), rowCount.Match(e.text[r.start:r.end]), e.isSparse(r) && e.isNote(i, e.rows[:min(i, records)]):
			lines = e.lines(r)
		case !e.isSparse(r):
			passed++
		}
	}
	return lines
}

// isSparse reports whether a row fills one cell where records fill several, or few where they fill many.
func (e ending) isSparse(r gridRow) bool {
	return r.filled() < e.usual && r.filled() <= max(1, e.usual/2)
}

// isNote reports whether sparse row i is more than a record with NULLs: a blank row precedes it, or its
// first cell is a phrase below numbers or dates.
func (e ending) isNote(i int, records []gridRow) bool {
	r, c := e.rows[i], e.rows[i].firstFilled()
	if i == 0 || c < 0 || isValue(r.cells[c]) {
		return false
	}
	above := e.column(c, slices.Concat(e.first, records))
	isPhrase := len(strings.Fields(r.cells[c])) > 1
	return r.isSeparatedFrom(e.rows[i-1]) || isPhrase && len(above) > 0 && every(above, isValue)
}

// standsOut reports whether a text differs in shape from a column's values: they are numbers or dates,
// lack its punctuation, or have some words fewer.
func standsOut(text string, values []string, extraWords int) bool {
	const ofNotes = ":*()[]©†"
	words := len(strings.Fields(text))
	return len(values) > 0 && (every(values, isValue) ||
		strings.ContainsAny(text, ofNotes) && every(values, func(v string) bool { return !strings.ContainsAny(v, ofNotes) }) ||
		every(values, func(v string) bool { return len(strings.Fields(v))+extraWords <= words }))
}

// notes returns how many of the last lines of text are totals by their label, or phrases in one cell. It
// explains a failure, where the records are not available.
func (d *dialect) notes(text []byte) (lines int) {
	start, _ := textinput.FooterStart(text, maxFooter)
	if len(text)-start > maxHead { // a grid takes many times the memory of its text
		return 0
	}

	e := ending{grid: parseGrid(*d, lineEnded(text[start:]))}
	for _, r := range slices.Backward(e.rows) {
		isPhrase := r.filled() == 1 && e.text[r.start] != d.quote && phrase.MatchString(r.cells[r.firstFilled()]) && !slices.ContainsFunc(r.cells, isValue)
		if isPhrase || r.hasTotalLabel() {
			lines = e.lines(r)
		} else if !r.empty {
			break
		}
	}
	return lines
}

func (d *dialect) adviseFooter(lines int) advice.Text {
	return advice.Textf("%s to drop it", set("skip_footer: %d", d.skipFooter+lines))
}

// checkFooter refuses totals and notes at the end of the file. The job's filter may drop them instead.
func (d *detection) checkFooter() {
	f := d.format
	if len(d.grid.body()) == 0 || f.given("skip_footer") && f.skipFooter == 0 {
		return
	}
	e := d.ending(nil)
	lines := e.footer()
	problem := advice.Textf("the file seems to end with a footer, such as a total or a note; %s, or %s if it is data", f.adviseFooter(lines), set("skip_footer: 0"))
	if f.skipFooter > 0 {
		problem = advice.Textf("the footer seems to be longer than the lines that are skipped; %s, or %s if the rest is data", f.adviseFooter(lines), advice.Value("source.detect", "false").Set())
	}

	if lines == 0 {
		d.checkSubtotals(e)
		return
	}

	footer := slices.DeleteFunc(slices.Clone(e.rows), func(r gridRow) bool { return r.empty || e.lines(r) > lines })
	switch kept, known := d.keeps(footer...); {
	case kept:
		d.refuse(d.lineAtEnd(e, lines), "%s", problem)
	case !known:
		d.warn("%s", problem)
	}
}

// keeps reports whether the job's filter accepts any of some rows. If not, known says whether it drops them all.
func (d *detection) keeps(rows ...gridRow) (kept, known bool) {
	if d.Keeps == nil {
		return true, true
	}

	known = true
	for _, r := range rows {
		isKept, isKnown := d.Keeps(d.grid.header().cells, r.cells)
		kept, known = kept || isKept, known && isKnown
	}
	return kept, known
}

// lineAtEnd returns the number of the line from which so many are left, or 0 if the sample is not the whole file.
func (d *detection) lineAtEnd(e ending, lines int) int {
	if e.first != nil {
		return 0
	}
	return d.above + bytes.Count(d.grid.text, lineFeed) - lines + 1
}

// checkSubtotals refuses a total among the records, unless the job's filter may drop it.
func (d *detection) checkSubtotals(e ending) {
	const maxExamined = 10
	examined := 0
	for i, r := range e.rows {
		if r.saysTotal() {
			examined++
		}
		if examined > maxExamined || !e.isSubtotal(i) {
			continue
		}
		if kept, _ := d.keeps(r); kept {
			d.refuse(d.lineAtEnd(e, e.lines(r)), "the record %.60q looks like a total of other records; drop such rows with %s, or %s if they are data",
				strings.Join(r.cells, string(e.delimiter)), advice.Key("where"), set("skip_footer: 0"))
			return
		}
	}
}

// checkSkippedRows warns if the rows that skip_footer drops from a sheet start with what may be data.
func (d *detection) checkSkippedRows(skipped []byte) {
	end, _ := skipLines(skipped, 0, 1)
	if !d.format.cells || end <= len(lineFeed) || len(d.grid.body()) == 0 {
		return
	}
	e := d.ending(skipped[:end])
	if last := len(e.rows) - 1; last >= 0 && e.rows[last].filled() > 1 && !e.isSparse(e.rows[last]) && !e.isTotal(last) {
		d.warn("a row that is skipped as the footer looks like data; if it is, %s", set("skip_footer: %d", d.format.skipFooter-1))
	}
}
