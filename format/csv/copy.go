package csv

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// copying checks that records end where they seem to and have as many fields as the header, and leaves them as they are, except for endMarker.
type copying struct {
	splitter
	reject func(format.Rejected) error
	fields int  // of a record; 0 if there is no header
	looks  bool // whether records are what a decoder would take
}

func (c copying) Decode(chunk []byte, at int64, out *columnar.Batch) error {
	out.Reset(nil)
	out.Data = chunk
	if rows, ok := c.tidy(chunk); ok {
		out.Rows = rows
	} else if err := c.carefully(chunk, at, out); err != nil {
		return err
	}
	out.Data = c.quoteEndMarkers(out.Data)
	return nil
}

// carefully is Decode, record by record.
func (c copying) carefully(chunk []byte, at int64, out *columnar.Batch) error {
	kept, from := 0, 0 // what stays is chunk[:kept] and chunk[from:]
	number := 0
	for i := 0; ; {
		if end := c.noRecord(chunk, i); end > 0 {
			if !isBlank(chunk, i) { // other readers would take a comment or an empty row for a record
				kept += copy(chunk[kept:], chunk[from:i])
				from = end
			}
			i = end
			continue
		}
		if i == len(chunk) {
			break
		}
		next, fields, refused := c.check(chunk, i)
		if refused == nil {
			refused = c.look(chunk, i, next, fields)
		}
		if refused != nil {
			c.explain(refused, chunk, at, c.fields)
			refused.Offset += at
			refused.Start += at
			if c.reject == nil || refused.Unterminated {
				return refused
			}
			next = c.endIn(chunk, i)
			if err := c.reject(format.Rejected{Err: refused, Record: number, From: i, To: next}); err != nil {
				return err
			}
			kept += copy(chunk[kept:], chunk[from:i])
			from = next
		} else {
			out.Rows++
		}
		number++
		i = next
	}
	if from > 0 {
		out.Data = chunk[:kept+copy(chunk[kept:], chunk[from:])]
	}
	return nil
}

// tidy counts the records of a chunk in which nothing is to be refused or left out, going from quote to quote. Where it is not sure
// of that, ok is false.
func (c copying) tidy(b []byte) (rows int, ok bool) {
	quote := c.nextQuote(b, 0)
	if c.looks || !c.parity || c.trim || quote < len(b) && !c.simple || c.mayRepeatHeader(b) {
		return 0, false
	}
	for i := 0; i < len(b); {
		end := i + bytes.IndexByte(b[i:], '\n') + 1
		quoted := 0 // delimiters
		for quote < end {
			if quote > i && b[quote-1] != c.delimiter[0] {
				return 0, false
			}
			f, next, how := c.scanQuoted(b, quote)
			if how != delimited && how != recordOver {
				return 0, false
			}
			quoted += bytes.Count(b[f.from:f.to], c.delimiter)
			quote = c.nextQuote(b, next)
			if how == recordOver {
				end = next
			} else if next >= end {
				end = next + bytes.IndexByte(b[next:], '\n') + 1
			}
		}
		if end <= i || b[end-1] != '\n' {
			return 0, false
		}
		if c.blankLines == keepBlanks || !isBlank(b, i) {
			if c.isRagged(bytes.Count(b[i:end], c.delimiter) - quoted + 1) {
				return 0, false
			}
			rows++
		}
		i = end
	}
	return rows, true
}

// check gives the end of the record that begins at b[start]. In a line without quotes, it only counts the fields.
func (c copying) check(b []byte, start int) (next, fields int, _ *format.DataError) {
	if c.parity && !c.looks {
		line := bytes.IndexByte(b[start:], '\n')
		if line >= 0 && (c.quote == 0 || bytes.IndexByte(b[start:start+line], c.quote) < 0) {
			return start + line + 1, bytes.Count(b[start:start+line], c.delimiter) + 1, nil
		}
	}
	for i, k := start, 1; ; {
		f, next, how := c.scan(b, i)
		switch {
		case how == delimited:
			i = next
			k++
		case how == recordOver:
			return next, k, nil
		case how == bareReturn && c.quote != 0 && next+1 < len(b) && b[next+1] == c.quote && !c.bareQuotes:
			return 0, 0, c.faultIn(k, b, f, bareQuote, start, next+1)
		case how == bareReturn:
			i = next + 1 // it is copied as it is, and the field goes on
		default:
			return 0, 0, c.faultIn(k, b, f, how, start, next)
		}
	}
}

// isRagged reports whether a record with so many fields is refused.
func (c copying) isRagged(fields int) bool {
	return c.fields > 0 && (fields < c.fields && !c.shortRows || fields > c.fields && !c.longRows)
}

// look looks into the record chunk[start:end], which has so many fields, as a decoder would.
func (c copying) look(chunk []byte, start, end, fields int) *format.DataError {
	record := chunk[start:end]
	e := &format.DataError{Offset: int64(start), Start: int64(start)}
	switch {
	case c.refusesHeaderAt(chunk, start):
		return refuseRepeatedHeader(start)
	case c.isRagged(fields):
		e.Reason = advice.Textf("the record has %s, but the header has %d", count(fields, "field"), c.fields)
		e.Advice = orSet("quote fields that contain a delimiter or a line break", `short_rows: "null"`)
		if fields > c.fields {
			e.Advice = orSet("quote fields that contain a delimiter or a line break", "long_rows: ignore")
		}
	case !c.looks:
		return nil
	case !utf8.Valid(record):
		e.Offset += int64(format.NotUTF8(record))
		e.Reason, e.Advice = advice.Plain("the record is not valid UTF-8"), textinput.AdviceEncoding
	case !c.nul && bytes.IndexByte(record, 0) >= 0:
		e.Offset += int64(bytes.IndexByte(record, 0))
		e.Reason, e.Advice = advice.Plain("the record has a NUL byte"), advice.Plain("check whether the file is UTF-16, binary or corrupt")
	default:
		return nil
	}
	return e
}

// faultIn is fault for a field of a number.
func (c copying) faultIn(number int, b []byte, f field, how outcome, start, at int) *format.DataError {
	err := c.fault(b, f, how, start, at)
	err.Field = number
	return err
}
