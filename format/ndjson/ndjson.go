// Package ndjson is newline-delimited JSON, in both directions: one object of RFC 8259 a line, whose keys are the columns,
// byte for byte.
//
// What is read: a line ends with LF; CR before it is white space, and so is what lines are made of that are no records. A byte order
// mark may begin a file. A line that is no object is refused, and so is one with something after its object: an array at the top
// is made into lines by jq -c '.[]', objects that share lines or take several by jq -c . What values each type takes is in
// package jsontext. The options say what becomes of what is left open.
//
// Values can be nested 10,000 deep.
//
// What is written has a line a row, of the columns in order, NULL as null. Floats have the fewest digits that read back the same,
// decimals all of theirs. Keys and strings have no escapes but where they must. The text of a value of type json is kept, but
// for line ends in it, which become spaces, and white space around it.
package ndjson

import (
	"bytes"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/internal/text/timestamps"
)

// Kind is the format's entry in the list of formats.
func Kind() format.Kind {
	return format.Kind{Name: "ndjson", Exts: []string{"ndjson", "jsonl"}, Read: func(o *format.Options) format.Format { return read(o) }}
}

// Format is the format. It is a format.Text and a format.Writer.
type Format struct {
	format.ByLine
	compression format.Compressor
	nonFinite   format.NonFinite
	policy      jsontext.Policy
	limit       int // how many bytes a line can have, its line feed aside
	parsed      bool
	keepStrings bool
	recordsPath string // the source applies it before decoding
	timestamps  timestamps.Format
	array       bool // a written file is one JSON array
}

// defaultMaxElements keeps the export of one record within about 1 GiB of memory.
const defaultMaxElements = 16_000_000

// New makes the format from its options.
func New(options map[string]any) (Format, error) {
	o := format.ReadOptions("ndjson", options)
	f := read(o)
	return f, o.Err()
}

func read(o *format.Options) Format {
	f := Format{
		ByLine:      format.ByLine{Blank: blank},
		compression: format.ReadCompression(o),
		nonFinite:   format.ReadNonFinite(o, format.NonFiniteFail),
		policy:      jsontext.ReadPolicy("ndjson", o),
		limit:       int(o.Size("max_record", "maximum size of a line; a longer line fails the run, even with on_bad_row: reject", format.MaxRecord, 1, format.MaxRecord)),
	}
	f.policy.MaxElements = o.Whole("max_elements", "maximum number of values in the arrays of one record, where an object counts each of its fields",
		defaultMaxElements, 1, 1<<40)
	f.keepStrings = o.Choice("strings", "inferred type of strings that hold dates or times; keep leaves them as they are written", "infer", "keep") == "keep"
	f.recordsPath = o.String(textinput.RecordsOption, "path of the array of records in each JSON document of a source, such as data or result.items", "")
	f.timestamps = timestamps.ReadFormat(o)
	f.array = o.Bool("array", "write each file as one JSON array, with the extension .json; format: json sets this")
	f.parsed = f.policy.Duplicates != jsontext.DuplicatesFail || f.policy.Surrogates == jsontext.TextReplace || f.policy.InvalidUTF8 == jsontext.TextReplace
	return f
}

// Parsed is as format.Parsed has it: keys and values were spoken of.
func (f Format) Parsed() bool { return f.parsed }

// SourceOnly returns those of the given options that have no meaning for a sink.
func (f Format) SourceOnly() []string {
	if f.recordsPath == "" {
		return nil
	}
	return []string{textinput.RecordsOption}
}

// SinkOptions returns the names of the options that have no meaning for a source.
func (Format) SinkOptions() []string { return []string{"timestamp_format", "array"} }

// Name is "ndjson".
func (Format) Name() string { return "ndjson" }

// Ext is "ndjson", or "json" for an array, and the compression's.
func (f Format) Ext() string {
	if f.array {
		return f.compression.Ext("json")
	}
	return f.compression.Ext("ndjson")
}

// Compression is the option of that name.
func (f Format) Compression() format.Compression { return f.compression.Compression }

// blank tells whether a line is no record.
func blank(line []byte) bool {
	for _, c := range line {
		if !isSpace(c) {
			return false
		}
	}
	return true
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// Head measures a byte order mark.
func (Format) Head(start []byte, whole bool) (int, error) {
	if !whole && len(start) < len(format.BOM) {
		return 0, format.ErrShort
	}
	if err := format.RefuseNoText(start); err != nil {
		return 0, err
	}
	if bytes.HasPrefix(start, []byte(format.BOM)) {
		return len(format.BOM), nil
	}
	return 0, nil
}

// CopyHead is empty: a byte order mark is not copied.
func (Format) CopyHead([]byte) []byte { return nil }

// SameHead is always true: a byte order mark means nothing.
func (Format) SameHead(_, _ []byte) bool { return true }

// NewDecoder makes a decoder. Without columns it checks that each line is an object, and leaves it as it is.
func (f Format) NewDecoder(r format.Reading) (format.Decoder, error) {
	lines := records{limit: f.limit, reject: r.Reject}
	if r.Schema == nil || len(r.Schema.Columns) == 0 {
		every := jsontext.Policy{Extra: jsontext.ExtraIgnore, Surrogates: jsontext.TextReplace, InvalidUTF8: jsontext.TextReplace}
		return &copying{values: jsontext.NewDecoder(nil, every), records: lines}, nil
	}
	policy := f.policy
	policy.Closed = r.Schema.Closed
	policy.Strict = r.Schema.Strict
	if policy.Strict {
		policy.Duplicates = jsontext.DuplicatesFail // inference also looks at the value that is dropped
	}
	return &decoder{columns: r.Schema.Columns, values: jsontext.NewDecoder(r.Schema.Columns, policy), records: lines, flawed: r.Flawed}, nil
}

// NewEncoder begins a file.
func (f Format) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	if t.Schema != nil && len(t.Schema.Columns) > 0 {
		return f.newEncoder(w, t.Schema)
	}
	if len(t.Head) > 0 {
		return nil, errors.New("records with a header cannot be passed through to ndjson; declare the source columns, or use the source format for the sink")
	}
	if f.array {
		return f.newArrayEncoder(w, nil)
	}
	return format.CopyRecords(w, f.compression, nil)
}
