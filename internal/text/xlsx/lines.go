package xlsx

import (
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/spill"
)

// lineWriter turns the cells of a sheet into a line for each row, up to the last one with a value.
// An empty row is a blank line.
type lineWriter struct {
	sheet         *sheet
	repeatsMerged bool
	columns       []lineColumn
	row           int32 // of the current line, or 0 before the first
	next          int   // the first of the columns that the line lacks
	pending       []byte
	text          *spill.Buffer
}

// lineColumn is what the cells above mean for a column of the text.
type lineColumn struct {
	number    int32
	merged    cell  // the latest value, if it starts a merged range
	mergedEnd int32 // the last row that repeats it
	arrayEnd  int32 // the last row that an uncalculated array formula fills
}

func newLineWriter(s *sheet, columns []int32, repeatsMerged bool, text *spill.Buffer) *lineWriter {
	w := &lineWriter{sheet: s, repeatsMerged: repeatsMerged, text: text}
	for _, number := range columns {
		w.columns = append(w.columns, lineColumn{number: number})
	}
	w.pending = []byte(format.BOM) // keeps the first cell from being taken for a file signature
	return w
}

// add writes a cell, and the fields between it and the one before.
func (w *lineWriter) add(c cell) error {
	if c.row > w.row {
		if err := w.endLine(); err != nil {
			return err
		}
		for w.row++; w.row < c.row; w.row++ {
			w.pending = append(w.pending, '\n')
		}
	}

	for w.columns[w.next].number < c.column {
		if err := w.writeGap(); err != nil {
			return err
		}
	}

	w.noteRanges(c)
	return w.writeField(c.field)
}

// noteRanges records the array formula and the merged range that start at the next column's cell.
func (w *lineWriter) noteRanges(c cell) {
	if len(w.sheet.arrays) > 0 {
		last := w.sheet.arrays[c.position]
		for i := w.next; i < len(w.columns) && w.columns[i].number <= last.column; i++ {
			w.columns[i].arrayEnd = last.row
		}
	}

	if w.repeatsMerged && len(w.sheet.merged.last) > 0 {
		column := &w.columns[w.next]
		column.mergedEnd = w.sheet.merged.last[c.position].row
		if column.mergedEnd > c.row {
			column.merged = cell{position: c.position, field: append(column.merged.field[:0], c.field...)}
		}
	}
}

// writeGap writes the next field, which has no cell.
func (w *lineWriter) writeGap() error {
	column := &w.columns[w.next]
	if column.mergedEnd < w.row {
		return w.writeField(nil)
	}

	merges := &w.sheet.merged
	if merges.repeated.row == 0 && isNumber(column.merged.field) {
		merges.repeated = column.merged.position
	}
	return w.writeField(column.merged.field)
}

// writeField writes the next field, unless it only stands in for the result of an array formula.
func (w *lineWriter) writeField(field []byte) error {
	column := &w.columns[w.next]
	at := position{w.row, column.number}
	if column.arrayEnd >= w.row && (len(field) == 0 || w.sheet.zeros[at]) {
		field = uncached(at)
	}

	// A chunk never ends in the comma that endLine replaces.
	if len(w.pending) >= chunkBytes {
		w.flush()
	}
	w.pending = append(w.pending, field...)
	w.pending = append(w.pending, ',')
	w.next++

	if w.text.Size()+int64(len(w.pending)) > w.sheet.limit {
		return tooLarge(w.sheet.limit)
	}
	return nil
}

// endLine completes the current line, if there is one.
func (w *lineWriter) endLine() error {
	if w.row == 0 {
		return nil
	}

	for w.next < len(w.columns) {
		if err := w.writeGap(); err != nil {
			return err
		}
	}
	w.pending[len(w.pending)-1] = '\n'
	w.next = 0
	return nil
}

func (w *lineWriter) flush() {
	_, _ = w.text.Write(w.pending) // cannot fail
	w.pending = w.pending[:0]
}

// finish completes the text.
func (w *lineWriter) finish() error {
	if err := w.endLine(); err != nil {
		return err
	}
	w.flush()
	return nil
}
