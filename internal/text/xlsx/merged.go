package xlsx

import (
	"bytes"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// The values of the option merged, which says what the further rows of a merged range get.
const (
	mergedRepeat = "repeat"
	mergedFirst  = "first"
)

// merges has the merged ranges of a sheet. It shows only the first cell of each.
type merges struct {
	last     map[position]position // the last cell of each range, by its first
	repeated position              // the first of those whose number has gone to a further row
}

// cover finds the cells that merged ranges hide.
type cover struct {
	last   map[position]position
	firsts []position // of the ranges that have not begun, in order
	// Ranges do not overlap, so each column is in at most one at a time.
	columns []coveringRange
}

type coveringRange struct {
	first cell
	until int32 // the last row
}

func (m *merges) cover() *cover {
	v := &cover{last: m.last, firsts: slices.SortedFunc(maps.Keys(m.last), position.compare)}
	if len(m.last) > 0 {
		v.columns = make([]coveringRange, maxColumns+1)
	}
	return v
}

// hides must be called for each cell, in order, and reports whether a range covers it. Text that only
// repeats a label across columns is not hidden, since it names them.
func (v *cover) hides(c cell) bool {
	if v.columns == nil {
		return false
	}

	for ; len(v.firsts) > 0 && v.firsts[0].compare(c.position) <= 0; v.firsts = v.firsts[1:] {
		first, last := cell{position: v.firsts[0]}, v.last[v.firsts[0]]
		if first.position == c.position {
			first.field = bytes.Clone(c.field)
		}
		for column := first.column; column <= last.column && v.columns[column].until < first.row; column++ {
			v.columns[column] = coveringRange{first, last.row}
		}
	}

	r := &v.columns[c.column]
	if c.row > r.until || c.position == r.first.position {
		return false
	}
	isLabel := bytes.Equal(c.field, r.first.field) && !isNumber(c.field) && c.column != r.first.column
	return !isLabel
}

// isNumber reports whether a field was stored as a number.
func isNumber(field []byte) bool {
	if mark := textinput.CellMark(field); mark != 0 {
		return mark != textinput.TextMark
	}
	return isFloat(field)
}

func (m *merges) warnings() []advice.Text {
	if m.repeated.row == 0 {
		return nil
	}
	return []advice.Text{advice.Textf("the number in the merged cells %s:%s is repeated in each of their rows, so a sum counts it several times; %s to leave the other rows NULL, or %s to confirm",
		m.repeated, m.last[m.repeated], advice.Option(textinput.Workbook, "merged: %s", mergedFirst).Set(), advice.Option(textinput.Workbook, "merged: %s", mergedRepeat).Set())}
}
