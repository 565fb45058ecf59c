package ndjson

import (
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/transform"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// With the option array, a file is one JSON array that has an object on each line:
//
//	[
//	{"id":1},
//	{"id":2}
//	]
//
// Parts are encoded and compressed before their place in a file is known. So a part has only the
// commas between its own objects, and the encoder writes the punctuation around it. In a compressed
// file, each piece of punctuation is a gzip member or a zstd frame of its own.
const (
	arrayOpening   = "[\n"
	arraySeparator = ",\n"
	arrayClosing   = "\n]\n"
	emptyArray     = "[]\n"
)

// arrayEncoder writes a file that is one JSON array.
type arrayEncoder struct {
	objects     format.Encoder // writes the parts
	w           io.Writer
	compression format.Compressor
	separator   []byte // arraySeparator, compressed
	hasRows     bool
}

func (f Format) newArrayEncoder(w io.Writer, schema *columnar.Schema) (format.Encoder, error) {
	var columns []columnar.Column
	if schema != nil {
		columns = schema.Columns
	}

	objects, err := format.NewTextEncoder(w, f.compression, nil, func() format.RowText { return arrayRows{f.newRows(columns)} })
	if err != nil {
		return nil, err
	}

	e := &arrayEncoder{objects: objects, w: w, compression: f.compression}
	e.separator, err = e.compress(arraySeparator)
	return e, err
}

// compress returns punctuation as it is written to the file.
func (e *arrayEncoder) compress(text string) ([]byte, error) {
	var compressed bytes.Buffer
	file, err := format.NewTextEncoder(&compressed, e.compression, []byte(text), nil)
	if err != nil {
		return nil, err
	}

	err = file.Close()
	return compressed.Bytes(), err
}

func (e *arrayEncoder) write(text string) error {
	data, err := e.compress(text)
	if err != nil {
		return err
	}

	_, err = e.w.Write(data)
	return err
}

// NewPart implements format.Encoder.
func (e *arrayEncoder) NewPart() format.Part {
	return arrayPart{Part: e.objects.NewPart(), punctuation: int64(len(e.separator))}
}

// Append implements format.Encoder.
func (e *arrayEncoder) Append(p format.Part) error {
	objects := p.(arrayPart).Part

	var err error
	switch {
	case objects.Size() == 0:
	case e.hasRows:
		_, err = e.w.Write(e.separator)
	default:
		e.hasRows = true
		err = e.write(arrayOpening)
	}
	if err != nil {
		return err
	}

	return e.objects.Append(objects)
}

// Close implements format.Encoder.
func (e *arrayEncoder) Close() error {
	if !e.hasRows {
		return e.write(emptyArray)
	}
	return e.write(arrayClosing)
}

// Nulled implements format.Counter.
func (e *arrayEncoder) Nulled() int64 { return e.objects.(format.Counter).Nulled() }

// arrayPart is a part whose size includes the punctuation before it.
type arrayPart struct {
	format.Part
	punctuation int64 // in bytes
}

// Size implements format.Part.
func (p arrayPart) Size() int64 {
	if p.Part.Size() == 0 {
		return 0
	}
	return p.punctuation + p.Part.Size()
}

// arrayRows writes objects with separators between them, but none after the last.
type arrayRows struct{ *rows }

// AppendRows implements format.RowText. dst holds the earlier objects of the same part.
func (r arrayRows) AppendRows(dst []byte, b *columnar.Batch) ([]byte, error) {
	if b.Rows == 0 {
		return dst, nil
	}
	if len(r.columns) == 0 {
		return dst, errors.New("records cannot be passed through to a JSON array; declare the source columns")
	}

	if len(dst) > 0 {
		dst = append(dst, arraySeparator...)
	}
	dst, err := r.rows.AppendRows(dst, b)
	return bytes.TrimSuffix(dst, []byte(arraySeparator)), err
}

// ToLines converts the uncompressed content of a file that f has written to one record per line.
// Content that f cannot have written is a *format.DataError.
func (f Format) ToLines(written io.Reader) io.Reader {
	if !f.array {
		return written
	}
	return arrayLines{transform.NewReader(written, textinput.JSONArray.Lines())}
}

// arrayLines reports the syntax errors of an array as data errors.
type arrayLines struct{ lines io.Reader }

func (r arrayLines) Read(p []byte) (int, error) {
	n, err := r.lines.Read(p)
	if invalid, ok := errors.AsType[*textinput.Error](err); ok {
		err = &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(invalid.Reason)}
	}
	return n, err
}
