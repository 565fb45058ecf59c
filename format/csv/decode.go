package csv

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// NewDecoder makes a decoder for records below a head. Without columns it checks that records end where they seem to, and
// leaves them as they are.
func (f *Format) NewDecoder(r format.Reading) (format.Decoder, error) {
	h, err := f.parseHead(r.Head)
	if err != nil {
		return nil, err
	}
	if r.Schema == nil || len(r.Schema.Columns) == 0 {
		if err := f.doubtful(h); err != nil {
			return nil, err
		}
		return copying{f.splitter, r.Reject, len(h.names), f.looks || r.Reject != nil}, nil
	}
	d := &decoder{splitter: f.splitter, columns: r.Schema.Columns, reject: r.Reject, flawed: r.Flawed, inferred: r.Schema.Closed}
	if d.layout, err = f.match(h, r.Schema); err != nil {
		return nil, err
	}
	if len(d.fields) == 1 {
		d.splitter, d.noBlank = d.lone()
	}
	policy := jsontext.Policy{Extra: f.extra, Binary: f.binary, Closed: r.Schema.Closed, Format: "csv", Options: []string{"extra", "invalid_utf8", "binary"}}
	if f.replaceBad {
		policy.InvalidUTF8 = jsontext.TextReplace
	}
	d.json = jsontext.NewDecoder(d.columns, policy)
	d.quick = d.newQuick()
	return d, nil
}

// decoder reads records into columns. It has three ways, of which each takes what the one before leaves: in bulk, field by field, and
// carefully. Only the last one refuses, so that each error has one origin; what the others leave to it, they have not changed.
type decoder struct {
	splitter
	layout
	columns []columnar.Column
	reject  func(format.Rejected) error
	flawed  func(format.Rejected)
	flaw    *format.DataError // of the last field, if flawed is set
	json    *jsontext.Decoder // of nested values
	noBlank bool              // blank lines are refused
	quick   quick

	inferred bool   // nobody has declared the columns
	shown    []byte // the beginning of the value at hand, as it stands in the file
}

// record is how far a record is read.
type record struct {
	start int // where it begins
	next  int // where its next field does
	field int // the number of that field, from 0
	end   int // where it ends, if that was looked for
}

func recordAt(i int) record { return record{start: i, next: i} }

func (d *decoder) Decode(chunk []byte, at int64, out *columnar.Batch) error {
	out.Reset(d.columns)
	out.Data = chunk
	n, refusals := len(chunk), 0
	mayRepeatHeader := d.mayRepeatHeader(chunk)
	for r := (record{}); ; {
		if !mayRepeatHeader {
			d.inBulk(&r, n, out)
			d.quickly(&r, n, out)
		}
		if r.field == 0 {
			r.start = d.skipBlank(out.Data[:n], r.next)
			if r.start >= n {
				return nil
			}
			if d.noBlank && isBlank(out.Data[:n], r.start) { // whatever becomes of bad records: it may be none
				err := refuseBlank(r.start, d.nameOf(0))
				err.Offset, err.Start = err.Offset+at, err.Start+at
				return err
			}
			r.next = r.start
		}
		if (d.reject != nil || d.flawed != nil) && r.end == 0 {
			r.end = d.endIn(out.Data[:n], r.start) // before quotes are taken away
		}
		over, refused := d.carefully(&r, n, out)
		if flaw := d.flaw; flaw != nil {
			d.explain(flaw, out.Data[:n], at, len(d.fields))
			d.flaw, flaw.Offset, flaw.Start = nil, flaw.Offset+at, flaw.Start+at
			d.flawed(format.Rejected{Err: flaw, Record: out.Rows + refusals, From: r.start, To: r.end})
		}
		if refused != nil {
			d.explain(refused, out.Data[:n], at, len(d.fields))
			refused.Offset += at
			refused.Start += at
			if d.reject == nil || refused.Unterminated {
				return refused
			}
			out.Pop(d.columns, out.Rows)
			if err := d.reject(format.Rejected{Err: refused, Record: out.Rows + refusals, From: r.start, To: r.end}); err != nil {
				return err
			}
			refusals++
			r = recordAt(r.end)
		} else if over {
			out.Rows++
			r = recordAt(r.next)
		}
	}
}

// carefully reads the next field of a record, and tells whether it was the last one. The chunk is the first n bytes of out's Data.
func (d *decoder) carefully(r *record, n int, out *columnar.Batch) (over bool, _ *format.DataError) {
	start, k := r.start, r.field
	if k == 0 && d.refusesHeaderAt(out.Data[:n], start) {
		return false, refuseRepeatedHeader(start)
	}

	f, next, how := d.scan(out.Data[:n], r.next)
	if k+1 == len(d.fields) {
		next, how = d.passTrailing(out.Data[:n], next, how)
	}
	switch {
	case how > recordOver:
		err := d.fault(out.Data[:n], f, how, start, next)
		err.Column = d.nameOf(k)
		return false, err
	case f.to-f.from > d.maxField:
		err := d.tooLong(out.Data[:n], f, start)
		err.Column = d.nameOf(k)
		return false, err
	case k >= len(d.fields):
		if !d.longRows {
			return false, d.ragged(out.Data[:n], start, k+1, next, how)
		}
	case how == recordOver && k+1 < len(d.fields) && !d.shortRows:
		return false, d.ragged(out.Data[:n], start, k+1, next, how)
	case d.fields[k] >= 0:
		if err := d.value(f, d.fields[k], out); err != nil {
			if count, _, _, over := d.rest(out.Data[:n], k+1, next, how); over == recordOver && d.isRagged(count) {
				return false, d.ragged(out.Data[:n], start, k+1, next, how) // the value is in the wrong column, most likely
			}
			if err.Start = int64(start); !d.tolerate(err, d.fields[k], out) {
				return false, err
			}
		}
	}
	r.next, r.field = next, k+1
	if how == recordOver {
		return true, d.absentFrom(k+1, start, out)
	}
	return false, nil
}

// nameOf gives the name of the k-th field, "" if it has none.
func (d *decoder) nameOf(k int) string {
	if k < len(d.names) {
		return d.names[k]
	}
	return ""
}

// isRagged tells whether a record of so many fields is refused.
func (d *decoder) isRagged(count int) bool {
	return count < len(d.fields) && !d.shortRows || count > len(d.fields) && !d.longRows
}

// absentFrom makes NULLs of columns that the file lacks, and of those whose fields a record lacks from the k-th on.
func (d *decoder) absentFrom(k, start int, out *columnar.Batch) *format.DataError {
	for _, c := range d.absent {
		out.Columns[c].Null()
	}
	for ; k < len(d.fields); k++ {
		c := d.fields[k]
		if c < 0 {
			continue
		}
		if d.columns[c].Required {
			err := refuse(start, &d.columns[c], nil, "is missing from this record, but the column is required", advice.Plain(adviceRequired))
			if err.Start = int64(start); !d.tolerate(err, c, out) {
				return err
			}
			continue
		}
		out.Columns[c].Null()
	}
	return nil
}

// tolerate replaces the current record's value of column c with NULL, if flawed records are kept.
func (d *decoder) tolerate(err *format.DataError, c int, out *columnar.Batch) bool {
	if d.flawed == nil {
		return false
	}
	v := &out.Columns[c]
	v.Pop(d.columns[c].Type, v.Rows()-out.Rows)
	v.Null()
	d.flaw = cmp.Or(d.flaw, err)
	return true
}

// rest passes the rest of a record of which n fields are read. It gives how many fields there are, the last one, and how it ended.
func (d *decoder) rest(b []byte, n, next int, how outcome) (_ int, last field, _ int, _ outcome) {
	for how == delimited {
		last, next, how = d.scan(b, next)
		if n++; n == len(d.fields) {
			next, how = d.passTrailing(b, next, how)
		}
	}
	return n, last, next, how
}

// ragged makes the error of a record that has more or fewer fields than the header, of which n are read.
func (d *decoder) ragged(b []byte, start, n, next int, how outcome) *format.DataError {
	n, last, next, how := d.rest(b, n, next, how)
	if how != recordOver {
		e := d.fault(b, field{from: next, to: next, open: next}, how, start, next) // as rejected rows have always shown it
		inField := d.fault(b, last, how, start, next)
		return advise(e, inField.Advice)
	}
	whose := "the header has"
	if d.inOrder {
		whose = "the schema has"
	}
	e := &format.DataError{Offset: int64(start), Start: int64(start),
		Reason: advice.Textf("the record has %s, but %s %d", count(n, "field"), whose, len(d.fields))}
	fix := orSet("quote fields that contain a delimiter or a line break", `short_rows: "null"`)
	if end := d.endIn(b, start); n < len(d.fields) && end == len(b) {
		fix = advice.Textf("%s; if this is the file's footer, %s", fix, d.adviseFooter(1))
	}
	if n == 1 && d.emptyRow(b, start) > 0 {
		fix = orSet("the line has only spaces; remove it", "empty_rows: skip")
	}
	if n > len(d.fields) {
		fix = advice.Textf("quote fields that contain a delimiter or a line break; to discard the extra fields instead, %s", set("long_rows: ignore"))
		if n == len(d.fields)+1 && bytes.HasSuffix(bytes.TrimRight(b[start:d.endIn(b, start)], "\r\n"), d.delimiter) && !d.trailing {
			fix = advice.Textf("quote fields that contain a delimiter or a line break, or %s if lines may end with a delimiter", set("trailing_delimiter: true"))
		} else if d.inOrder {
			fix = advice.Textf("name all fields with %s; %s", option("header: [...]"), fix)
		} else if other := otherDelimiter(d.names); other != "" {
			fix = advice.Textf("if the delimiter is wrong, %s", set("delimiter: %q", other))
		} else if len(d.names) == 1 || len(d.names) > 1 && strings.HasPrefix(d.names[0], "#") {
			fix = advice.Textf("if %q is a title or comment, %s; otherwise quote fields that contain a delimiter", d.names[0], set("skip: %d", d.skip+1))
		}
	}
	return advise(e, fix)
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
