package xlsx

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"strconv"

	"github.com/klauspost/compress/flate"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

const rowEnd = "</row>"

// part is the XML of some rows, without their numbers.
type part struct {
	columns []columnar.Column
	output  output
	json    jsontext.Encoder

	xml     []byte
	ends    []int // of each row in xml
	widths  []int // of each column's widest value, in characters
	size    int64 // the result of Size, or 0 before its first call
	scratch []byte
}

func newPart(columns []columnar.Column, o output) *part {
	return &part{columns: columns, output: o, widths: make([]int, len(columns)),
		json: jsontext.Encoder{NonFinite: format.NonFiniteString, Binary: o.binary}}
}

// encodeHeader adds a row with the names of the columns.
func (p *part) encodeHeader() error {
	p.beginRow()
	for c, column := range p.columns {
		if err := p.textCell(c, headerStyle, []byte(column.Name)); err != nil {
			return advice.Errorf("the name of column %d is longer than the %d characters that a cell holds; rename it with %s", c+1, maxCellUnits, advice.Key("select"))
		}
	}
	p.endRow()
	return nil
}

// Encode implements format.Part.
func (p *part) Encode(b *columnar.Batch) error {
	if b.Rows == 0 {
		return nil
	}
	if len(p.columns) == 0 {
		return errors.New("records cannot be passed through to a workbook; declare the source columns")
	}
	if len(b.Columns) != len(p.columns) {
		return fmt.Errorf("the batch has %d columns, but the file has %d", len(b.Columns), len(p.columns))
	}

	cursors := make([]columnar.Cursor, len(p.columns))
	for c := range cursors {
		cursors[c].Reset(&b.Columns[c], p.columns[c].Type)
	}

	for row := range b.Rows {
		p.beginRow()
		for c := range cursors {
			if err := p.cell(c, b, &cursors[c]); err != nil {
				return format.AtRow(jsontext.Within(err, p.columns[c].Name), row)
			}
		}
		p.endRow()
	}
	return nil
}

func (p *part) beginRow() {
	p.xml = append(p.xml, `<row r="`...)
	p.xml = append(p.xml, rowNumberMark, '"', '>')
}

func (p *part) endRow() {
	p.xml = append(p.xml, rowEnd...)
	p.ends = append(p.ends, len(p.xml))
}

// End implements format.Part.
func (*part) End() error { return nil }

// Size implements format.Part with an estimate, because the exact size depends on the rows' numbers.
// It compresses the rows as if they were the last of a full sheet, where the numbers are longest.
func (p *part) Size() int64 {
	if p.size > 0 || len(p.ends) == 0 {
		return p.size
	}

	// A byteCounter never fails, so neither does the compressor.
	var size byteCounter
	compressor := p.output.compressors.Get().(*flate.Writer)
	defer p.output.compressors.Put(compressor)
	compressor.Reset(&size)
	for xml := range p.numberedRows(max(maxRows-len(p.ends), 0) + 1) {
		_, _ = compressor.Write(xml)
	}
	_ = compressor.Flush()

	p.size = int64(size)
	return p.size
}

type byteCounter int64

func (n *byteCounter) Write(p []byte) (int, error) {
	*n += byteCounter(len(p))
	return len(p), nil
}

// numberedRows yields the final XML of each row, given the number of the first. The XML is valid until
// the next row is yielded.
func (p *part) numberedRows(first int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var number, xml []byte
		from := 0
		for i, end := range p.ends {
			number = strconv.AppendInt(number[:0], int64(first+i), 10)

			xml = xml[:0]
			rest := p.xml[from:end]
			for mark := bytes.IndexByte(rest, rowNumberMark); mark >= 0; mark = bytes.IndexByte(rest, rowNumberMark) {
				xml = append(xml, rest[:mark]...)
				xml = append(xml, number...)
				rest = rest[mark+1:]
			}
			xml = append(xml, rest...)

			if !yield(xml) {
				return
			}
			from = end
		}
	}
}
