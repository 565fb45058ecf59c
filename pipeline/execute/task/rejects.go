package task

import (
	"bytes"
	"context"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// rejectSchema is the schema of reject files.
var rejectSchema = &columnar.Schema{Columns: []columnar.Column{
	{Name: "file", Type: columnar.Type{Kind: columnar.String}},
	{Name: "line", Type: columnar.Type{Kind: columnar.Int64}},    // first line of the record
	{Name: "row", Type: columnar.Type{Kind: columnar.Int64}},     // row number in binary formats, from 1
	{Name: "column", Type: columnar.Type{Kind: columnar.String}}, // the offending column, if any
	{Name: "value", Type: columnar.Type{Kind: columnar.String}},  // its value, as shown in errors
	{Name: "reason", Type: columnar.Type{Kind: columnar.String}},
	{Name: "raw", Type: columnar.Type{Kind: columnar.String}},        // the original record, if valid UTF-8
	{Name: "raw_base64", Type: columnar.Type{Kind: columnar.Binary}}, // the original record otherwise
}}

// These are the indexes of the columns of rejectSchema.
const (
	rejectFile = iota
	rejectLine
	rejectRow
	rejectColumn
	rejectValue
	rejectReason
	rejectRaw
	rejectRawBase64
)

// writeRejects writes records to the rejects sink. It fails once max_rejects is exceeded.
func (s *subtask) writeRejects(ctx context.Context, rejected []source.Rejected) error {
	if len(rejected) == 0 {
		return nil
	}

	s.firstReject.CompareAndSwap(nil, rejected[0].Err)
	total := s.rejected.Add(int64(len(rejected)))
	if err := s.Plan.CheckRejects(total, s.firstReject.Load()); err != nil {
		return err
	}

	if s.rejectWriter == nil {
		w, err := s.Sinks[s.rejects].Stager.Open(s.ctx, s.artifact(s.rejects), rejectSchema)
		if err != nil {
			return err
		}
		s.rejectWriter = w
	}

	var b columnar.Batch
	b.Reset(rejectSchema.Columns)
	for _, r := range rejected {
		addRejected(&b, r)
	}
	if err := stage.Write(ctx, s.rejectWriter, &b); err != nil {
		return err
	}

	s.unit.Rejected += int64(len(rejected))
	return nil
}

// addRejected appends a record to a batch of rejectSchema.
func addRejected(b *columnar.Batch, r source.Rejected) {
	e := r.Err
	line := e.Line
	if e.Record > 0 {
		line = e.Record
	}

	addText(b, rejectFile, []byte(e.File))
	addNumber(b, rejectLine, line)
	addNumber(b, rejectRow, e.Row)
	addText(b, rejectColumn, []byte(e.Column))
	addText(b, rejectValue, []byte(e.Shown()))
	addText(b, rejectReason, []byte(e.Reason.String()))

	switch {
	case r.Raw == nil:
		b.Columns[rejectRaw].Null()
		b.Columns[rejectRawBase64].Null()
	case utf8.Valid(r.Raw):
		addBytes(b, rejectRaw, r.Raw)
		b.Columns[rejectRawBase64].Null()
	default:
		b.Columns[rejectRaw].Null()
		addBytes(b, rejectRawBase64, r.Raw)
	}
	b.Rows++
}

// addBytes appends data, as it is, to the string or binary column c.
func addBytes(b *columnar.Batch, c int, data []byte) {
	b.Columns[c].AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(data))})
	b.Data = append(b.Data, data...)
}

// addText appends a string with invalid UTF-8 replaced, or NULL if it is empty.
func addText(b *columnar.Batch, c int, text []byte) {
	if len(text) == 0 {
		b.Columns[c].Null()
		return
	}
	addBytes(b, c, bytes.ToValidUTF8(text, []byte(string(utf8.RuneError))))
}

// addNumber appends n to column c, or NULL if n is 0.
func addNumber(b *columnar.Batch, c int, n int64) {
	if n == 0 {
		b.Columns[c].Null()
		return
	}
	b.Columns[c].I64 = append(b.Columns[c].I64, n)
	b.Columns[c].Valid = append(b.Columns[c].Valid, 1)
}
