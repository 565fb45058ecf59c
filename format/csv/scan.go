package csv

import (
	"bytes"
	"fmt"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// field is where a field's text lies: b[from:to], without its quotes.
type field struct {
	from, to int
	open     int // where it begins, its quote included
	quoted   bool
	doubled  bool // it has doubled quotes
	escaped  bool // it has escapes
	mark     byte // see textinput.CellMark
}

// outcome is how a scan of a field ended.
type outcome uint8

const (
	delimited  outcome = iota // at a delimiter; next is after it
	recordOver                // at a line end; next is after it
	cutOff                    // b ended first; next is where it did
	bareQuote                 // the rest are faults, at next
	bareReturn
	afterQuote
)

// scan reads the field that begins at b[i].
func (d *dialect) scan(b []byte, i int) (f field, next int, how outcome) {
	if !d.simple {
		return d.scanSlow(b, i)
	}
	if d.quote != 0 && i < len(b) && b[i] == d.quote {
		return d.scanQuoted(b, i)
	}
	j := i
	for j < len(b) && !d.stops[b[j]] {
		j++
	}
	f = field{from: i, to: j, open: i}
	if d.quote != 0 && j < len(b) && b[j] == d.quote {
		if d.looseQuotes {
			return d.scanSlow(b, i)
		}
		return f, j, bareQuote
	}
	next, how = d.fieldEnd(b, j)
	return f, next, how
}

func (d *dialect) scanQuoted(b []byte, i int) (f field, next int, how outcome) {
	f = field{from: i + 1, to: i + 1, open: i, quoted: true}
	for j := i + 1; ; {
		q := bytes.IndexByte(b[j:], d.quote)
		if q < 0 {
			return f, len(b), cutOff
		}
		j += q + 1
		if j < len(b) && b[j] == d.quote {
			f.doubled = true
			j++
			continue
		}
		f.to = j - 1
		next, how = d.fieldEnd(b, j)
		if how == bareReturn {
			how = afterQuote
		}
		return f, next, how
	}
}

// fieldEnd tells what follows the text of a field.
func (d *dialect) fieldEnd(b []byte, j int) (next int, how outcome) {
	switch {
	case j == len(b):
		return j, cutOff
	case b[j] == '\n':
		return j + 1, recordOver
	case b[j] == d.delimiter[0] && bytes.HasPrefix(b[j:], d.delimiter):
		return j + len(d.delimiter), delimited
	case b[j] == d.delimiter[0] && bytes.HasPrefix(d.delimiter, b[j:]):
		return len(b), cutOff // it may be one yet
	case b[j] != '\r':
		return j, afterQuote
	case j+1 == len(b):
		return j + 1, cutOff
	case b[j+1] == '\n':
		return j + 2, recordOver
	}
	return j, bareReturn
}

// scanSlow is scan for every dialect.
func (d *dialect) scanSlow(b []byte, i int) (f field, next int, how outcome) {
	begin := i
	if d.cells && textinput.CellMark(b[i:]) != 0 {
		f.mark, begin = b[i+1], i+2
	}
	if d.trim {
		begin = passBlanks(b, begin)
	}
	if d.quote != 0 && begin < len(b) && b[begin] == d.quote {
		return d.scanQuotedSlow(b, begin)
	}
	f.from, f.open = begin, begin
	kept := begin // what is before is no blank around the field
	for j := begin; ; j++ {
		for j < len(b) && !d.stops[b[j]] {
			j++
		}
		f.to = j
		if j < len(b) && d.escape != 0 && b[j] == d.escape {
			f.escaped = true
			if j++; j == len(b) {
				return f, j, cutOff
			}
			kept = j + 1
			continue
		}
		if j < len(b) && d.quote != 0 && b[j] == d.quote {
			if d.bareQuotes || d.looseQuotes {
				continue
			}
			return f, j, bareQuote
		}
		next, how = d.fieldEnd(b, j)
		if how == afterQuote { // a part of a delimiter, and no delimiter
			continue
		}
		if d.dump == mysqlDump && j < len(b) && b[j] == '\r' && (d.keepCR || how == bareReturn) { // MySQL does not escape it
			continue
		}
		if d.trim {
			f.to = max(cutBlanks(b, f), kept)
		}
		return f, next, how
	}
}

// passBlanks gives the place after spaces and tabs.
func passBlanks(b []byte, i int) int {
	for i < len(b) && (b[i] == ' ' || b[i] == '\t') {
		i++
	}
	return i
}

// cutBlanks gives the end of an unquoted field without the spaces and tabs behind it.
func cutBlanks(b []byte, f field) int {
	for f.to > f.from && (b[f.to-1] == ' ' || b[f.to-1] == '\t') {
		f.to--
	}
	return f.to
}

// scanQuotedSlow is scan for a field that begins with a quote, for every dialect. Where quotes in it are kept, it holds neither a
// delimiter nor a line end: nobody could tell whether they belong to it.
func (d *dialect) scanQuotedSlow(b []byte, i int) (f field, next int, how outcome) {
	f = field{from: i + 1, to: i + 1, open: i, quoted: true}
	kept := 0 // the place after the first quote that is
	for j := i + 1; j < len(b); j++ {
		if kept > 0 && (b[j] == '\n' || bytes.HasPrefix(b[j:], d.delimiter)) {
			return f, kept, afterQuote
		}
		if d.escape != 0 && b[j] == d.escape {
			f.escaped = true
			j++
			continue
		}
		if b[j] != d.quote {
			continue
		}
		if j+1 < len(b) && b[j+1] == d.quote {
			f.doubled = true
			j++
			continue
		}
		f.to = j
		after := j + 1
		if d.trim {
			after = passBlanks(b, after)
		}
		if next, how = d.fieldEnd(b, after); how < bareQuote {
			return f, next, how
		}
		if !d.bareQuotes || kept == 0 && d.parts(b[f.from:j]) {
			return f, after, afterQuote
		}
		if kept == 0 {
			kept = after
		}
	}
	return f, len(b), cutOff
}

// parts tells whether a text has a delimiter or a line end.
func (d *dialect) parts(text []byte) bool {
	return bytes.IndexByte(text, '\n') >= 0 || bytes.Contains(text, d.delimiter)
}

// text gives a field's text. Its quotes and escapes are taken away in place.
func (d *dialect) text(b []byte, f field) []byte {
	text := b[f.from:f.to]
	switch {
	case !f.doubled && !f.escaped:
		return text
	case !f.escaped:
		return d.undoubled(text)
	case d.cells:
		return textinput.UnescapeCell(text)
	case d.dump != "":
		return d.unescapeDump(text)
	}
	w := 0
	for r := 0; r < len(text); r++ {
		c := text[r]
		switch {
		case c == d.escape && r+1 < len(text):
			r++
			c = text[r]
		case f.doubled && c == d.quote && r+1 < len(text) && text[r+1] == d.quote:
			r++
		}
		text[w] = c
		w++
	}
	return text[:w]
}

// undoubled takes the second of each two quotes out of a text, in place.
func (d *dialect) undoubled(text []byte) []byte {
	w := 0
	for r := 0; ; {
		i := bytes.IndexByte(text[r:], d.quote)
		if i < 0 {
			return text[:w+copy(text[w:], text[r:])]
		}
		w += copy(text[w:], text[r:r+i+1])
		if r += i + 1; r < len(text) && text[r] == d.quote {
			r++
		}
	}
}

// fault makes the error of a scan that ended with one, in a record of b that begins at start.
func (d *dialect) fault(b []byte, f field, how outcome, start, at int) *format.DataError {
	e := &format.DataError{Offset: int64(at), Start: int64(start)}
	whole := fmt.Sprintf("enclose the field in %c and double each %c inside it", d.quote, d.quote)
	switch how {
	case bareQuote:
		e.Reason = advice.Plain("has a quote in an unquoted field")
		advise(e, orSet(whole, "bare_quotes: keep"))
		if looksLikeJSON(b[start:]) {
			advise(e, advice.Textf("if the source is JSON, use %s; otherwise %s", advice.Value("source.format", "ndjson"), orSet(whole, "bare_quotes: keep")))
		}
		e.Value = string(b[f.from:min(at+1, len(b))])
	case bareReturn:
		e.Reason = advice.Plain("unexpected carriage return")
		advise(e, advice.Textf("quote the field, or %s if it ends a line", set("mixed_line_ends: true")))
	case afterQuote:
		e.Reason = advice.Plain("has text after its closing quote")
		advise(e, orSet(whole+", check for an earlier unmatched quote", d.adviseQuotes(b, f)))
		if bytes.IndexByte(b[f.open:min(at, len(b))], '\n') >= 0 { // most likely it was never meant to be closed there
			return d.unmatched(b, f, start)
		}
		if at = min(at, len(b)); at < len(b) && b[at] == '\r' && !d.mixedEnds {
			advise(e, advice.Textf("%s if the carriage return ends a line", set("mixed_line_ends: true")))
		}
		rest, _, _ := bytes.Cut(b[at:min(at+16, len(b))], lineFeed) // what follows is another record, or not read yet
		e.Value = string(b[f.open:at]) + string(bytes.TrimSuffix(rest, []byte("\r")))
	default:
		return d.unmatched(b, f, start)
	}
	if how != bareReturn {
		d.adviseEscape(e, b[start:min(at+1, len(b))])
	}
	return e
}

// adviseEscape advises to name the escape character of a text that seems to have one.
func (d *dialect) adviseEscape(e *format.DataError, text []byte) {
	if d.escape == 0 && bytes.Contains(text, []byte{'\\', d.quote}) {
		advise(e, advice.Textf(`if \%c is an escaped quote, %s`, d.quote, set(`escape: '\'`)))
	}
}

// adviseQuotes names the option that would accept a quoted field with text after its closing quote, on its line.
func (d *dialect) adviseQuotes(b []byte, f field) string {
	keep := *d
	keep.bareQuotes = true
	kept, _, how := keep.scanQuotedSlow(b, f.open)
	if how < cutOff && bytes.IndexByte(b[f.open:kept.to], '\n') < 0 {
		return "bare_quotes: keep"
	}
	return "quote: none"
}

// unmatched makes the error of a quote that is not closed, or only by one that a later field begins or ends with.
func (d *dialect) unmatched(b []byte, f field, start int) *format.DataError {
	line, _, _ := bytes.Cut(b[f.open:min(f.open+200, len(b))], lineFeed)
	e := &format.DataError{Offset: int64(f.open), Start: int64(start), Value: string(line), Unterminated: true,
		Reason: advice.Plain("has no closing quote")}
	advise(e, advice.Textf("close the quote and double any quotes inside the field, or %s if the file does not use quoting", set("quote: none")))
	d.adviseEscape(e, line)
	if first, _, isBroken := bytes.Cut(b[f.open:], lineFeed); d.escape == 0 && isBroken && endsWithBackslash(first) {
		advise(e, adviceEscapedBreak)
	}
	return e
}

// adviceEscapedBreak is for a backslash before a line break. It includes the marker of NULL, which the
// option escape alone would read as N.
var adviceEscapedBreak = advice.Textf("if the backslash escapes the line break, as in MySQL's INTO OUTFILE, %s", set(`escape: '\', null: '\N'`))

// endsWithBackslash reports whether a line, without its line feed, ends with a backslash that no other escapes.
func endsWithBackslash(line []byte) bool {
	line = bytes.TrimSuffix(line, []byte("\r"))
	return (len(line)-len(bytes.TrimRight(line, `\`)))%2 == 1
}

// tooLong makes the error of a field beyond the cap.
func (d *dialect) tooLong(b []byte, f field, start int) *format.DataError {
	line, _, _ := bytes.Cut(b[f.open:min(f.open+200, len(b))], lineFeed)
	e := &format.DataError{Offset: int64(f.open), Start: int64(start), Value: string(line), Cause: cause.FieldTooLong,
		Reason: advice.Textf("%s %d bytes", cause.FieldTooLong, d.maxField)}
	e.Advice = advice.Plain("shorten the field")
	if f.quoted {
		e.Advice = advice.Plain("check for an unmatched quote")
	}
	if d.maxField < format.MaxRecord {
		advise(e, orSet(e.Advice.String(), "max_field: 256MiB"))
	}
	return e
}

// Unfinished is as format.Unfinished has it. Of a field that does not end it gives the opening quote. A record with another fault
// may end yet, and is for the decoder to see, unless it is too long for that.
func (s splitter) Unfinished(b []byte, whole bool) *format.DataError {
	return s.unfinished(b, whole, whole || len(b) > s.maxField)
}

// unfinished gives what is wrong with a record: that a field is too long; if whole, that it does not end; if all, any fault.
func (s splitter) unfinished(b []byte, whole, all bool) (err *format.DataError) {
	start := s.skipBlank(b, 0)
	for i, k := start, 1; ; k++ {
		f, next, how := s.scan(b, i)
		switch {
		case how == cutOff && next-f.open > s.maxField:
			err = s.tooLong(b, f, start)
		case how == delimited:
			i = next
			continue
		case how == cutOff && f.quoted && whole:
			err = s.unmatched(b, f, start)
			advise(err, textinput.AdviseCutShort(err.Advice))
		case (how == bareQuote || how == afterQuote) && all:
			err = s.fault(b, f, how, start, next)
		default:
			return nil // it may end yet, or is for the decoder to see
		}
		err.Field = k
		return err
	}
}
