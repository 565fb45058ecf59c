// Package lines is the format of records that are copied as they are. As a source, every line is a record, blank ones
// included. As a sink it takes the unparsed records of any source.
package lines

import (
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// Kind is the format's entry in the list of formats.
func Kind() format.Kind {
	return format.Kind{Name: "lines", Exts: []string{"txt"}, Read: func(o *format.Options) format.Format {
		return Format{compression: format.ReadCompression(o)}
	}}
}

// Format is the format with its options. It is a format.Text and a format.Writer.
type Format struct {
	format.ByLine
	compression format.Compressor
}

// Name is "lines".
func (Format) Name() string { return "lines" }

// Ext is "txt", and the compression's.
func (f Format) Ext() string { return f.compression.Ext("txt") }

// Compression is the option of that name.
func (f Format) Compression() format.Compression { return f.compression.Compression }

// Head is nothing: the first line is a record, too. UTF-16, compressed files and the like have no lines, and are a *format.DataError.
func (Format) Head(start []byte, whole bool) (int, error) {
	if !whole && len(start) < 4 {
		return 0, format.ErrShort
	}
	if len(start) >= 4 && (start[0] == 0) != (start[1] == 0) && (start[0] == 0) == (start[2] == 0) && (start[1] == 0) == (start[3] == 0) {
		return 0, &format.DataError{Reason: advice.Plain("every other byte is NUL"), Advice: advice.Plain(format.AdviceNUL(start))}
	}
	return 0, format.RefuseNoText(start)
}

// SameHead is always true: there are no heads.
func (Format) SameHead(_, _ []byte) bool { return true }

// CopyHead gives the head: that of another format, where its records are copied.
func (Format) CopyHead(head []byte) []byte { return head }

// NewDecoder makes a decoder that leaves lines as they are. A schema that has columns is an error.
func (Format) NewDecoder(r format.Reading) (format.Decoder, error) {
	if r.Schema != nil && len(r.Schema.Columns) > 0 {
		return nil, errors.New("the lines format has no columns; set the source format to csv or ndjson")
	}
	return decoder{}, nil
}

type decoder struct{}

func (decoder) Decode(chunk []byte, _ int64, out *columnar.Batch) error {
	out.Reset(nil)
	out.Data = chunk
	_, out.Rows = Format{}.Rows(chunk, len(chunk))
	return nil
}

// NewEncoder begins a file of copied records: first the target's head. A schema that has columns is an error.
func (f Format) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	if t.Schema != nil && len(t.Schema.Columns) > 0 {
		return nil, errors.New("the lines format cannot write columns; choose another sink format")
	}
	return format.CopyRecords(w, f.compression, t.Head)
}
