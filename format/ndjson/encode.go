package ndjson

import (
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/format/rowtext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// rows writes rows as objects.
type rows struct {
	*rowtext.Writer
	columns []columnar.Column
	keys    []string // of each column, what comes before its value
	end     string   // what comes after the last value
	values  jsontext.Encoder
}

func (f Format) newEncoder(w io.Writer, schema *columnar.Schema) (format.Encoder, error) {
	if err := jsontext.CheckNames(schema.Columns); err != nil {
		return nil, err
	}
	if f.array {
		return f.newArrayEncoder(w, schema)
	}
	return format.NewTextEncoder(w, f.compression, nil, func() format.RowText { return f.newRows(schema.Columns) })
}

func (f Format) newRows(columns []columnar.Column) *rows {
	e := &rows{columns: columns, end: "}\n",
		values: jsontext.Encoder{NonFinite: f.nonFinite, Binary: f.policy.Binary, Depth: 1, Format: "ndjson", Timestamps: f.timestamps}}
	if f.array {
		e.end = "}" + arraySeparator
	}

	var common []rowtext.Column
	before := byte('{')
	for _, column := range columns {
		key := string(append(jsontext.AppendString([]byte{before}, column.Name), ':'))
		e.keys = append(e.keys, key)
		common = append(common, e.values.Common(column.Type, key))
		before = ','
	}
	e.Writer = rowtext.New(columns, common, e.end, e.row)
	return e
}

// row writes a row value by value.
func (e *rows) row(dst []byte, b *columnar.Batch, cursors []columnar.Cursor) ([]byte, error) {
	for c := range e.columns {
		var err error
		nulled := e.values.Nulled
		if dst, err = e.values.Append(append(dst, e.keys[c]...), b, &cursors[c]); err != nil {
			return dst, jsontext.Within(err, e.columns[c].Name)
		}
		if e.values.Nulled > nulled && e.columns[c].Required && !e.columns[c].Type.Kind.Nested() {
			return dst, jsontext.Within(errRequired(), e.columns[c].Name)
		}
	}
	return append(dst, e.end...), nil
}

// errRequired is of a float that is not finite, in a column that has no null.
func errRequired() error {
	err := &format.DataError{Offset: format.Unplaced, Reason: advice.Plain("is not finite and cannot be written as null, because the column is required")}
	err.Advice = advice.Textf("%s", advice.Option("ndjson", "nonfinite: string").OfSink().Set())
	return err
}

// Nulled is how many floats are null because they are not finite.
func (e *rows) Nulled() int64 { return e.values.Nulled }
