package cli

import (
	"encoding/hex"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// tableFormat is a format that aligns rows for a terminal. It keeps all rows until its encoder is closed.
type tableFormat struct{ width int }

func (tableFormat) Name() string { return "table" }

func (tableFormat) Ext() string { return "txt" }

// NewEncoder implements format.Writer.
func (f tableFormat) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	return &tableEncoder{out: w, width: f.width, columns: t.Schema.Columns}, nil
}

type tableEncoder struct {
	out     io.Writer
	width   int
	columns []columnar.Column
	rows    [][]string
}

func (e *tableEncoder) NewPart() format.Part { return &tablePart{columns: e.columns} }

func (e *tableEncoder) Append(p format.Part) error {
	e.rows = append(e.rows, p.(*tablePart).rows...)
	return nil
}

func (e *tableEncoder) Close() error {
	var columns []ui.Column
	for _, c := range e.columns {
		column := ui.Column{Header: ui.EscapeLine(c.Name), Right: spelling.IsNumber(c.Type.Kind) || spelling.IsNumberText(&c)}
		if kind := c.Type.Kind.Micros(); columnar.Date <= kind && kind <= columnar.TimestampTZ {
			column.MinWidth = e.width // a part of a time is of little use
		}
		columns = append(columns, column)
	}
	return ui.WriteAll(e.out, ui.FitData(columns, e.rows, e.width))
}

type tablePart struct {
	columns []columnar.Column
	rows    [][]string
}

func (p *tablePart) Encode(b *columnar.Batch) error {
	var cursors []*columnar.Cursor
	for i, c := range p.columns {
		cursors = append(cursors, columnar.NewCursor(&b.Columns[i], c.Type))
	}

	for row := range b.Rows {
		cells := make([]string, len(cursors))
		for i, cursor := range cursors {
			text, err := nextCell(b, cursor)
			if err != nil {
				return format.AtRow(jsontext.Within(err, p.columns[i].Name), row)
			}
			cells[i] = ui.EscapeLine(text)
		}
		p.rows = append(p.rows, cells)
	}
	return nil
}

func (p *tablePart) End() error { return nil }

// Size implements format.Part. Append writes nothing yet.
func (p *tablePart) Size() int64 { return 0 }

// nextCell returns the text of a column's next value. Nested values are shown as JSON.
func nextCell(b *columnar.Batch, c *columnar.Cursor) (string, error) {
	const null = "NULL"
	t := c.Type()
	if t.Kind.Nested() && !c.IsNull() {
		encoder := jsontext.Encoder{NonFinite: "string"}
		text, err := encoder.Append(nil, b, c)
		return string(text), err
	}
	if c.IsNull() {
		c.Skip()
		return null, nil
	}

	i, _ := c.Next()
	if !slices.Contains([]columnar.Kind{columnar.String, columnar.JSON, columnar.Binary}, t.Kind) {
		text, err := c.Vector().Append(nil, t, i)
		return string(text), err
	}

	switch value := b.Bytes(c.Vector().Str[i]); {
	case t.Kind == columnar.Binary:
		return "0x" + hex.EncodeToString(value), nil
	case string(value) == null:
		return `"` + null + `"`, nil
	default:
		return string(value), nil
	}
}
