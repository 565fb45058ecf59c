package csv

import (
	"bytes"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/format/rowtext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// NewEncoder begins a file: with a header of the schema's names, or for copied records with the source's head.
func (f *Format) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	if t.Schema == nil || len(t.Schema.Columns) == 0 {
		return format.CopyRecords(w, f.compression, t.Head)
	}
	if err := jsontext.CheckNames(t.Schema.Columns); err != nil {
		return nil, err
	}
	var head []byte
	if f.names == nil && f.hasHeader {
		var err error
		if head, err = f.newRows(t.Schema.Columns).header(); err != nil {
			return nil, err
		}
	}

	return format.NewTextEncoder(w, f.compression, f.startFile(head), func() format.RowText {
		if f.charset != nil {
			return &transcodedRows{rows: f.newRows(t.Schema.Columns)}
		}
		return f.newRows(t.Schema.Columns)
	})
}

func (f *Format) newRows(columns []columnar.Column) *rows {
	e := &rows{fields: newFields(f.dialect), columns: columns,
		json: jsontext.Encoder{NonFinite: f.nonFinite, Binary: f.binary, Format: "csv", Timestamps: f.timestamps}}
	e.alone = len(columns) == 1 && f.blankLines != keepBlanks
	e.marker = len(columns) == 1 && f.quotesEndMarker()
	e.Writer = rowtext.New(columns, e.common(), f.lineEnd, e.row)
	return e
}

// rows writes rows.
type rows struct {
	*rowtext.Writer
	fields
	columns []columnar.Column
	json    jsontext.Encoder
	buf     []byte // the text at hand
	scratch []byte
	cursors []columnar.Cursor
	nulled  int64
	parser  spelling.Parser
}

// Nulled is as format.RowText has it.
func (e *rows) Nulled() int64 { return e.nulled + e.json.Nulled }

func (e *rows) header() ([]byte, error) {
	var head []byte
	for i, column := range e.columns {
		if i > 0 {
			head = append(head, e.delimiter...)
		}
		err := e.checkName(column.Name)
		if err != nil {
			return nil, err
		}
		if head, err = e.field(head, e.asText([]byte(column.Name)), i == 0); err != nil {
			return nil, fmt.Errorf("column name %q: %w", column.Name, err)
		}
	}
	return append(head, e.lineEnd...), nil
}

// row writes a row value by value.
func (e *rows) row(dst []byte, b *columnar.Batch, cursors []columnar.Cursor) ([]byte, error) {
	e.buf, e.cursors = dst, cursors
	for c := range e.columns {
		if c > 0 {
			e.buf = append(e.buf, e.delimiter...)
		}
		if err := e.value(b, c); err != nil {
			return e.buf, err
		}
	}
	return append(e.buf, e.lineEnd...), nil
}

// value writes the next value of a column.
func (e *rows) value(b *columnar.Batch, c int) error {
	cursor, t := &e.cursors[c], e.columns[c].Type
	if t.Kind.Nested() {
		return e.nested(b, c)
	}
	i, ok := cursor.Next()
	if !ok {
		return e.null(c)
	}
	v := cursor.Vector()
	switch t.Kind {
	case columnar.String:
		if t.Spells != 0 {
			return e.spelled(c, b.Bytes(v.Str[i]))
		}
		if e.writesAsNumber(&e.columns[c]) {
			return e.text(c, e.asNumber(b.Bytes(v.Str[i])))
		}
		return e.text(c, e.asText(b.Bytes(v.Str[i])))
	case columnar.JSON:
		return e.text(c, b.Bytes(v.Str[i]))
	case columnar.Binary:
		e.scratch = e.binary.Append(e.scratch[:0], b.Bytes(v.Str[i]))
		return e.text(c, e.asText(e.scratch))
	case columnar.Float32:
		if !format.IsFinite(float64(v.F32[i])) && e.nonFinite != format.NonFiniteString {
			return e.notFinite(c, float64(v.F32[i]))
		}
	case columnar.Float64:
		if !format.IsFinite(v.F64[i]) && e.nonFinite != format.NonFiniteString {
			return e.notFinite(c, v.F64[i])
		}
	case columnar.Timestamp, columnar.TimestampTZ, columnar.TimestampNS, columnar.TimestampTZNS:
		if e.timestamps != "" {
			return e.timestamp(v, c, i)
		}
	}
	return e.scalar(v, c, i)
}

// scalar writes a value that has a text of its own.
func (e *rows) scalar(v *columnar.Vector, c, i int) error {
	from := len(e.buf)
	var err error
	if e.buf, err = v.Append(e.buf, e.columns[c].Type, i); err != nil {
		return e.refuse(c, nil, "a value "+err.Error(), advice.Text{})
	}
	if e.comma && fraction(e.columns[c].Type.Kind) {
		if i := bytes.IndexByte(e.buf[from:], '.'); i >= 0 {
			e.buf[from+i] = ','
		}
	}
	if e.bare {
		return nil
	}
	e.scratch = append(e.scratch[:0], e.buf[from:]...)
	e.buf = e.buf[:from]
	return e.text(c, e.scratch)
}

// nested writes a list or a struct as JSON.
func (e *rows) nested(b *columnar.Batch, c int) error {
	cursor := &e.cursors[c]
	if cursor.IsNull() {
		cursor.Skip()
		return e.null(c)
	}
	var err error
	if e.scratch, err = e.json.Append(e.scratch[:0], b, cursor); err != nil {
		return jsontext.Within(err, e.columns[c].Name)
	}
	return e.text(c, e.scratch)
}

func (e *rows) notFinite(c int, f float64) error {
	if e.nonFinite == format.NonFiniteNull && !e.columns[c].Required {
		e.nulled++
		return e.null(c)
	}
	return e.refuse(c, columnar.AppendFloat64(nil, f), "is not finite", advice.Textf("%s, or %s if the column is not required", option("nonfinite: string").OfSink().Set(), option(`nonfinite: "null"`).OfSink()))
}

// blankNull tells whether a row of NULL would be a blank line that readers may not take for one.
func (e *rows) blankNull() bool {
	return e.alone && len(e.nulls[0]) == 0
}

func (e *rows) null(c int) error {
	if e.blankNull() {
		return e.refuse(c, nil, "is NULL, which would be a blank line in a single-column file", advice.Textf(`set a NULL marker with %s, or allow blank lines with %s`, option(`null: "\\N"`).OfSink(), option("blank_lines: keep").OfSink()))
	}
	e.buf = append(e.buf, e.nulls[0]...)
	return nil
}

func (e *rows) text(c int, text []byte) (err error) {
	if e.buf, err = e.field(e.buf, text, c == 0); err != nil {
		refusal := &format.DataError{Offset: format.Unplaced, Column: e.columns[c].Name, Value: string(text)}
		refusal.Reason = advice.Textf("%v", err)
		return refusal
	}
	return nil
}

func (e *rows) refuse(c int, value []byte, reason string, fix advice.Text) error {
	return advise(&format.DataError{Offset: format.Unplaced, Column: e.columns[c].Name, Value: string(value),
		Reason: advice.Plain(reason)}, fix)
}
