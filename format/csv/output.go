package csv

import (
	"errors"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/charset"
	"github.com/clinkctl/clinkctl/internal/text/timestamps"
)

// output holds the options that apply only to writing.
type output struct {
	lineEnd  string
	quoteAll bool
	charset  *charset.Output // nil for UTF-8
	display  bool            // see ForDisplay

	timestamps timestamps.Format
}

// SinkOptions returns the names of the options that have no meaning for a source.
func (*Format) SinkOptions() []string {
	return []string{"line_ending", "quoting", "encoding", "timestamp_format"}
}

// readOutput reads the SinkOptions, and checks them against the rest of the dialect.
func (d *dialect) readOutput(o *format.Options) {
	ending := o.Said("line_ending", "line ending to write; defaults to lf, or to crlf with excel", "lf", "crlf")
	d.lineEnd = "\n"
	if ending == "crlf" || ending == "" && d.excel {
		d.lineEnd = "\r\n"
	}

	d.quoteAll = o.Choice("quoting", "fields to write in quotes: those that need them, or all except NULL", "minimal", "all") == "all"
	if d.quoteAll && d.quote == 0 {
		o.Refuse("quoting", "cannot be all with quote: none; set the destination's quote character")
	}

	d.timestamps = timestamps.ReadFormat(o)

	var err error
	d.charset, err = charset.ForOutput(o.String("encoding", "encoding to write, such as windows-1252 or utf-16le; a character that it lacks is an error", "utf-8"))
	if err != nil {
		o.Refuse("encoding", "is invalid: "+err.Error())
	}
	if d.charset == nil {
		return
	}
	if _, unfit := d.charset.Append(nil, slices.Concat(d.delimiter, d.nulls[0])); unfit != "" {
		o.Refuse("encoding", "lacks the character "+unfit+" of the delimiter or NULL marker; choose another")
	}
}

// ForDisplay returns a writer that refuses the same characters as f, but writes UTF-8.
func (f *Format) ForDisplay() format.Writer {
	shown, d := *f, *f.dialect
	d.display = true
	shown.dialect = &d
	return &shown
}

// ToUTF8 converts the uncompressed content of a file that f has written to UTF-8.
func (f *Format) ToUTF8(written io.Reader) io.Reader {
	if f.charset == nil {
		return written
	}
	return f.charset.NewReader(written)
}

// startFile returns the first bytes of a file: any byte order mark, and the encoded header line.
func (d *dialect) startFile(header []byte) []byte {
	hasBOM := d.excel
	if d.charset != nil {
		hasBOM = d.charset.NeedsBOM() && !d.display
	}
	if hasBOM {
		header = append([]byte(format.BOM), header...)
	}
	if d.charset == nil {
		return header
	}

	encoded, _ := d.transcode(nil, header) // the names and the delimiter have been checked
	return encoded
}

// checkName fails if the output's encoding cannot represent a column's name.
func (o *output) checkName(name string) error {
	if o.charset == nil {
		return nil
	}

	if _, unfit := o.charset.Append(nil, []byte(name)); unfit != "" {
		return advice.Errorf("column name %q: %q cannot be written in %s; rename the column with %s, or %s",
			name, unfit, o.charset.Name, advice.Key("select"), adviceWriteUTF8)
	}
	return nil
}

var adviceWriteUTF8 = advice.Textf("change the encoding to %s", option("encoding: utf-8").OfSink())

// transcode appends text in the output's encoding, or returns the first character that does not fit.
func (o *output) transcode(dst, text []byte) (_ []byte, unfit string) {
	encoded, unfit := o.charset.Append(dst, text)
	if o.display && unfit == "" {
		return append(dst, text...), ""
	}
	return encoded, unfit
}

// transcodedRows writes rows in another encoding than UTF-8. It converts a whole batch at a time,
// so that the code for single values need not know about encodings.
type transcodedRows struct {
	*rows
	utf8 []byte
}

// AppendRows implements format.RowText.
func (t *transcodedRows) AppendRows(dst []byte, b *columnar.Batch) (_ []byte, err error) {
	t.utf8, err = t.rows.AppendRows(t.utf8[:0], b)
	if err != nil {
		return dst, err
	}

	dst, unfit := t.transcode(dst, t.utf8)
	if unfit != "" {
		return dst, t.locateUnfit(b)
	}
	return dst, nil
}

// locateUnfit returns the error for the first value of a batch that the encoding cannot represent.
func (t *transcodedRows) locateUnfit(b *columnar.Batch) error {
	t.cursors = make([]columnar.Cursor, len(t.columns))
	for c, column := range t.columns {
		t.cursors[c].Reset(&b.Columns[c], column.Type)
	}

	for row := range b.Rows {
		for c := range t.columns {
			t.buf = t.utf8[:0]
			if err := t.value(b, c); err != nil {
				return format.AtRow(err, row)
			}

			if _, unfit := t.charset.Append(nil, t.buf); unfit != "" {
				fix := advice.Textf("replace the character in the source or with %s, or %s", advice.Key("select"), adviceWriteUTF8)
				return format.AtRow(t.refuse(c, []byte(unfit), "cannot be written in "+t.charset.Name, fix), row)
			}
		}
	}
	return errors.New("a row cannot be written in " + t.charset.Name)
}
