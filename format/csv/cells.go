package csv

import (
	"bytes"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// Cells returns the format for the text that clinkctl converts a spreadsheet to. An empty cell is
// always NULL, and an error cell is invalid unless the option null names it.
func (f *Format) Cells() *Format {
	sheet, d := *f, *f.dialect
	sheet.dialect, sheet.parsed = &d, true
	d.cells, d.nulls = true, [][]byte{{}}
	for _, null := range f.nulls {
		field := textinput.EscapeCell(string(null))
		d.nulls = append(d.nulls, []byte(field), []byte(textinput.ErrorCell+field))
	}
	return &sheet
}

func (d *dialect) isInvalidCell(text []byte) bool {
	return d.cells && (bytes.HasPrefix(text, []byte(textinput.ErrorCell)) || bytes.HasPrefix(text, []byte(textinput.UncachedCell)))
}

func (d *dialect) refuseCell(f field, column *columnar.Column, text []byte) *format.DataError {
	if name, ok := bytes.CutPrefix(text, []byte(textinput.UncachedCell)); ok {
		return refuse(f.from, column, nil, "the formula in cell "+string(name)+" has no saved result",
			advice.Plain(textinput.AdviceRecalculate))
	}
	shown := text[len(textinput.ErrorCell):]
	return refuse(f.from, column, shown, "is an error value", advice.Textf("fix the cell or, if it means NULL, %s", d.addNull(string(shown))))
}
