package textinput

import (
	"bytes"
	"context"
	"io"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/spill"
)

// Workbook is the name of the spreadsheet format.
const Workbook = "xlsx"

// IsWorkbook reports whether a lower-case extension is that of a workbook that can be read.
func IsWorkbook(ext string) bool { return FormatOf(ext) == Workbook }

// Converter is a text format whose files must be converted whole before they are text.
type Converter interface {
	// Convert returns the text of a file of size bytes. Journals hold positions in that text, so it
	// must depend only on the file and the format's options, in every release. Temporary files go
	// to tempDir; see spill.Create.
	Convert(ctx context.Context, file io.Reader, size int64, tempDir string) (Converted, error)
}

// Converted is the result of a Converter.
type Converted struct {
	Text     *spill.Buffer // shared, so it must not be written or closed
	Warnings []advice.Text
	Places   []int // by field, the decimal places of its cells' format
	// TotalsLine is the line that the file declares as a table's totals, counted from the end and from 1.
	TotalsLine int
	// Revised means that Text differs from what earlier releases read, in hidden values or time zones, so their positions are not valid in it.
	Revised bool
}

// A sheet is converted to CSV with backslash escapes. Line breaks in cells are escaped, so that line
// numbers are row numbers. These prefixes mark the fields that have no value.
const (
	ErrorCell    = `\!` // followed by what the cell shows, such as #N/A
	UncachedCell = `\?` // a formula without a result, followed by the cell's name
)

// AdviceRecalculate says how to give the formulas of a workbook current results.
const AdviceRecalculate = "open and save the workbook in Excel with automatic calculation, or in LibreOffice after Recalculate Hard"

// These marks, after a backslash, precede a number that was not entered as one.
const (
	TextMark    = '\'' // text that looks like a number
	FormulaMark = '='  // the result of a formula
	TotalMark   = '+'  // the result of a formula that sums its own column
)

// CellMark returns the mark with which a field starts, or 0.
func CellMark(field []byte) byte {
	if len(field) > 1 && field[0] == '\\' && (field[1] == TextMark || field[1] == FormulaMark || field[1] == TotalMark) {
		return field[1]
	}
	return 0
}

// cellEscapes has the character that follows the backslash, for those that are escaped.
var cellEscapes = [256]byte{'\\': '\\', '"': '"', '\n': 'n', '\r': 'r', ',': ','}

// EscapeCell returns the field for a cell's text.
func EscapeCell(text string) string { return string(AppendCell(nil, []byte(text))) }

// AppendCell appends the field for a cell's text.
func AppendCell(dst, text []byte) []byte {
	from := 0
	for i, c := range text {
		if escape := cellEscapes[c]; escape != 0 {
			dst = append(dst, text[from:i]...)
			dst = append(dst, '\\', escape)
			from = i + 1
		}
	}
	return append(dst, text[from:]...)
}

// UnescapeCell reverses EscapeCell in place.
func UnescapeCell(field []byte) []byte {
	text := field[:0]
	for {
		before, after, _ := bytes.Cut(field, []byte{'\\'})
		text = append(text, before...)
		if len(after) == 0 {
			return text
		}
		c := after[0]
		if i := strings.IndexByte("nr", c); i >= 0 {
			c = "\n\r"[i]
		}
		text, field = append(text, c), after[1:]
	}
}
