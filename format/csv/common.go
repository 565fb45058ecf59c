package csv

import (
	"bytes"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/rowtext"
)

// common says how the common cases of the columns are written.
func (e *rows) common() []rowtext.Column {
	var all []rowtext.Column
	for i, column := range e.columns {
		c := rowtext.Column{Type: column.Type, NoNull: e.blankNull(), Finite: e.nonFinite != format.NonFiniteString}
		if i > 0 {
			c.Before = string(e.delimiter)
		}
		c.Null = c.Before + string(e.nulls[0])
		switch {
		case column.Type.Kind == columnar.Binary:
			c.Plain = rowtext.NonePlain()
			c.Text = e.binaryText(i == 0)
		case column.Type.Spells != 0:
			c.Plain, c.Text = e.spelledText(column.Type.Spells, i == 0)
		case e.writesAsNumber(&column):
			c.Plain = rowtext.NonePlain()
			c.Text = func(b, text []byte) int { return e.put(b, e.asNumber(text), rowtext.Room(len(text)), i == 0) }
		case e.timestamps.Changes(column.Type.Kind):
			c.Text = e.timestampText(i == 0)
		case column.Type.Kind == columnar.String && e.excel:
			c.Plain = rowtext.NonePlain()
			c.Text = func(b, text []byte) int { return e.put(b, e.asText(text), rowtext.Room(len(text)), i == 0) }
		case column.Type.Kind.Spans():
			c.Plain = e.plain(i == 0)
			c.Text = e.anyText(i == 0)
		case e.comma && fraction(column.Type.Kind):
			c.Text = e.commaText(i == 0)
		case !e.bare:
			c.Text = e.anyText(i == 0)
		}
		all = append(all, c)
	}
	return all
}

// plain says which texts are never quoted. first says that they begin records, which a comment or a byte order mark must not.
func (e *fields) plain(first bool) rowtext.Plain {
	if e.quoteAll || e.escape != 0 || first && e.comment != 0 {
		return rowtext.NonePlain()
	}
	below := byte(' ')
	if e.trim {
		below++
	}
	plain := rowtext.NewPlain(below, e.delimiter[0], e.quote, first)
	if len(e.delimiter) > 1 {
		plain = rowtext.NewPlain(below, e.quote, e.quote, true)
	}
	for _, null := range e.nulls {
		plain.Longer = max(plain.Longer, len(null))
	}
	if e.marker {
		plain.Longer = max(plain.Longer, len(endMarker))
	}
	return plain
}

// anyText makes a function that writes texts, as rowtext.Column has it.
func (e *rows) anyText(first bool) func(b, text []byte) int {
	return func(b, text []byte) int { return e.put(b, text, rowtext.Room(len(text)), first) }
}

// binaryText makes a function that writes bytes.
func (e *rows) binaryText(first bool) func(b, text []byte) int {
	return func(b, data []byte) int {
		e.scratch = e.binary.Append(e.scratch[:0], data)
		return e.put(b, e.asText(e.scratch), rowtext.Room(len(data)), first)
	}
}

// commaText makes a function that writes numbers with a comma before the fraction.
func (e *rows) commaText(first bool) func(b, text []byte) int {
	return func(b, text []byte) int {
		if i := bytes.IndexByte(text, '.'); i >= 0 {
			text[i] = ','
		}
		return e.put(b, text, rowtext.Room(len(text)), first)
	}
}

// put writes a field to b, which has some room. It gives -1 if the field is to be refused, or needs more.
func (e *rows) put(b, text []byte, room int, first bool) int {
	out, err := e.field(b[:0:room], text, first)
	if err != nil || len(out) > room {
		return -1
	}
	return len(out)
}
