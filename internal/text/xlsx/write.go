package xlsx

import (
	"archive/zip"
	"cmp"
	"fmt"
	"io"
	"math"

	"github.com/klauspost/compress/flate"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// A workbook is written as a zip archive whose last entry is the sheet. Its cells hold their own text
// instead of referring to a table of shared strings, so memory does not grow with the rows.
//
// Workers encode parts before their place in the sheet is known, so a part has rowNumberMark
// wherever a row's number belongs. Append fills in the numbers and compresses the result. The
// standard allows a sheet without these numbers, but not every reader does.

const (
	// rowNumberMark cannot occur in XML.
	rowNumberMark = 0

	// maxSheetBytes keeps the archive from needing ZIP64. A stream would have to announce that in the
	// header of the sheet's entry, before its size is known, and not all spreadsheet programs read it.
	// The margin is for the other entries, and for data that grows when it is compressed.
	maxSheetBytes = math.MaxUint32 - 16<<20

	compressionLevel = 5
)

// encoder writes one workbook.
type encoder struct {
	w         io.Writer
	sheetName string
	columns   []columnar.Column
	output    output
	header    *part // nil if the sheet has no header row

	// These are nil until the first rows arrive, which decide the widths of the columns.
	archive    *zip.Writer
	sheet      io.Writer     // the sheet's entry in the archive
	compressor *flate.Writer // of the current entry

	rows      int   // written so far, including the header
	bytesLeft int64 // of the sheet's XML
}

// NewEncoder implements format.Writer. A target without columns gives an empty sheet.
func (f sheetFormat) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	e := &encoder{w: w, sheetName: cmp.Or(f.sheet, defaultSheet), output: f.output, bytesLeft: maxSheetBytes}
	if t.Schema != nil {
		e.columns = t.Schema.Columns
	}

	if err := f.CheckOutput(); err != nil {
		return nil, err
	}
	if len(e.columns) > maxColumns {
		return nil, advice.Errorf("a sheet holds at most %d columns, but there are %d; choose some with %s, or use %s",
			maxColumns, len(e.columns), advice.Key("select"), adviceCSV)
	}
	if err := jsontext.CheckNames(e.columns); err != nil {
		return nil, err
	}

	if f.positional || len(e.columns) == 0 {
		return e, nil
	}
	e.header = newPart(e.columns, e.output)
	return e, e.header.encodeHeader()
}

// Temporary returns a writer whose sheets may have any number of rows and any size. Its files are
// only for ReadWritten.
func (f sheetFormat) Temporary() format.Writer {
	f.output.unlimited = true
	return f
}

// adviceCSV is the way around all of Excel's limits.
var adviceCSV = advice.Plain("another format, such as CSV")

// NewPart implements format.Encoder.
func (e *encoder) NewPart() format.Part { return newPart(e.columns, e.output) }

// Append implements format.Encoder.
func (e *encoder) Append(p format.Part) error {
	rows := p.(*part)
	if len(rows.ends) == 0 {
		return nil
	}

	if e.archive == nil {
		if err := e.begin(rows.widths); err != nil {
			return err
		}
	}
	if err := e.writeRows(rows); err != nil {
		return err
	}

	// The caller compares the bytes that it has received with its limit for a file.
	if err := e.compressor.Flush(); err != nil {
		return err
	}
	return e.archive.Flush()
}

// Close implements format.Encoder.
func (e *encoder) Close() error {
	if e.archive == nil {
		if err := e.begin(make([]int, len(e.columns))); err != nil {
			return err
		}
	}

	if _, err := io.WriteString(e.sheet, sheetEnd); err != nil {
		return err
	}
	return e.archive.Close()
}

// begin writes everything before the first row of data. widths are those of each column's values.
func (e *encoder) begin(widths []int) error {
	e.archive = zip.NewWriter(e.w)
	e.compressor = newCompressor()
	e.archive.RegisterCompressor(zip.Deflate, func(entry io.Writer) (io.WriteCloser, error) {
		e.compressor.Reset(entry)
		return e.compressor, nil
	})

	// The entries have no modification time, so the same rows give the same bytes.
	for _, entry := range fixedEntries(e.sheetName) {
		w, err := e.archive.Create(entry.name)
		if err != nil {
			return err
		}
		if _, err := io.WriteString(w, entry.xml); err != nil {
			return err
		}
	}

	var err error
	e.sheet, err = e.archive.Create(sheetPart)
	if err != nil {
		return err
	}
	if _, err := e.sheet.Write(e.sheetStart(widths)); err != nil {
		return err
	}

	if e.header == nil {
		return nil
	}
	return e.writeRows(e.header)
}

func newCompressor() *flate.Writer {
	compressor, _ := flate.NewWriter(nil, compressionLevel) // fails only for an invalid level
	return compressor
}

// writeRows adds a part's rows to the sheet.
func (e *encoder) writeRows(p *part) error {
	if e.rows+len(p.ends) > maxRows && !e.output.unlimited {
		return refuse(fmt.Sprintf("a sheet holds at most %d rows, including the header, but there are more", maxRows),
			"export to a directory with %s for several workbooks, or use %s", advice.Flags("--checkpoint-rows 1000000"), adviceCSV)
	}

	for xml := range p.numberedRows(e.rows + 1) {
		e.bytesLeft -= int64(len(xml))
		if e.bytesLeft < 0 && !e.output.unlimited {
			return refuse(fmt.Sprintf("the sheet reaches the limit of 4 GiB before compression at row %d", e.rows+1),
				"export to a directory with %s for several workbooks, or use %s", advice.Flags(fmt.Sprint("--checkpoint-rows ", max(e.rows/2, 1))), adviceCSV)
		}

		if _, err := e.sheet.Write(xml); err != nil {
			return err
		}
		e.rows++
	}
	return nil
}
