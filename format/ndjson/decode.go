package ndjson

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// decoder reads objects into columns.
type decoder struct {
	columns []columnar.Column
	values  *jsontext.Decoder
	records records

	flawed   func(format.Rejected)
	original []byte // a copy of the chunk, if flawed is set
}

func (d *decoder) Decode(chunk []byte, at int64, out *columnar.Batch) error {
	out.Reset(d.columns)
	out.Data = chunk
	if d.flawed != nil {
		d.original = append(d.original[:0], chunk...)
	}
	d.values.Lines(out)
	r := &d.records
	r.begin(&d.values.Scanner, at)
	for r.next() {
		err := isObject(r.s)
		if err == nil {
			if err = d.values.Record(); err != nil && d.flawed != nil {
				err = d.salvage(err)
			}
		}
		if r.end(err) {
			out.Rows++
		} else {
			out.Pop(d.columns, out.Rows) // the record, if what follows it is to blame
		}
	}
	return r.err
}

// salvage keeps the current record as a flawed one, or returns its error.
func (d *decoder) salvage(err fault) fault {
	r := &d.records
	if !d.values.Salvage(d.original, r.start) {
		return err
	}
	end := r.start + bytes.IndexByte(d.original[r.start:], '\n') + 1
	d.flawed(format.Rejected{Err: placed(err, int(err.Offset), r.start, r.at), Record: r.number, From: r.start, To: end})
	return nil
}

// Absent is as format.Absent has it.
func (d *decoder) Absent() ([]string, bool) { return d.values.Absent() }

// copying checks that lines are objects, and leaves them as they are.
type copying struct {
	values  *jsontext.Decoder // of no column
	records records
}

func (d *copying) Decode(chunk []byte, at int64, out *columnar.Batch) error {
	out.Reset(nil)
	out.Data = chunk
	d.values.Lines(out)
	r := &d.records
	r.begin(&d.values.Scanner, at)
	kept, from := 0, 0 // chunk[:kept] is what is left of what precedes chunk[from]
	for r.next() {
		line := r.line
		err := isObject(r.s)
		if err == nil {
			err = d.values.Record()
		}
		if err == nil {
			err = isUTF8(r.s.B[r.start:r.s.At], r.start)
		}
		if r.end(err) {
			out.Rows++
			continue
		}
		kept += copy(chunk[kept:], chunk[from:line])
		from = r.line
	}
	if from > 0 {
		chunk = chunk[:kept+copy(chunk[kept:], chunk[from:])]
	}
	out.Data = chunk
	return r.err
}

// isUTF8 refuses a record that is none, and so no JSON: a record that is copied is to be some.
func isUTF8(record []byte, start int) fault {
	if utf8.Valid(record) {
		return nil
	}
	err := &format.DataError{Offset: int64(start + format.NotUTF8(record)), Reason: advice.Plain("the record is not valid UTF-8")}
	err.Advice = advice.Textf("%s, or %s", textinput.AdviceEncoding, advice.Option("ndjson", "invalid_utf8: replace").Set())
	return err
}

// eachObject calls object for each record of a chunk that begins at offset at of its file, with a scanner that stands at it, whose
// Each walks over its members; object leaves the scanner after it. Records that are refused are passed, and the first one's error
// is given at the end.
func (f Format) eachObject(chunk []byte, at int64, object func(*jsontext.Scanner) fault) error {
	var first error
	s := jsontext.Lines(chunk)
	r := records{limit: f.limit, reject: func(x format.Rejected) error {
		if first == nil {
			first = x.Err
		}
		return nil
	}}
	r.begin(&s, at)
	for r.next() {
		err := isObject(&s)
		if err == nil {
			err = object(&s)
		}
		r.end(err)
	}
	if first != nil {
		return first
	}
	return r.err
}
