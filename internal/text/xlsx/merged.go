package xlsx

import (
	"maps"
	"slices"
	"strconv"
	"strings"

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

// dropHidden removes the cells that merged ranges cover, and reports whether there were any. Text that
// only repeats a label across columns stays, since it names them.
func (m *merges) dropHidden(cells []cell) (_ []cell, revised bool) {
	firsts := slices.SortedFunc(maps.Keys(m.last), position.compare)
	// Ranges do not overlap, so each column is in at most one at a time.
	var covering [maxColumns + 1]struct {
		first cell
		until int32
	}
	for i, c := range cells {
		for ; len(firsts) > 0 && firsts[0].compare(c.position) <= 0; firsts = firsts[1:] {
			first, last := cell{position: firsts[0]}, m.last[firsts[0]]
			if first.position == c.position {
				first = c
			}
			for column := first.column; column <= last.column && covering[column].until < first.row; column++ {
				covering[column].first, covering[column].until = first, last.row
			}
		}
		r := covering[c.column]
		isLabel := c.field == r.first.field && !isNumber(c.field) && c.column != r.first.column
		if c.row <= r.until && c.position != r.first.position && !isLabel {
			cells[i].field, revised = "", true
		}
	}
	return slices.DeleteFunc(cells, func(c cell) bool { return c.field == "" }), revised
}

// isNumber reports whether a field was stored as a number.
func isNumber(field string) bool {
	if mark := textinput.CellMark([]byte(field)); mark != 0 {
		return mark != textinput.TextMark
	}
	_, err := strconv.ParseFloat(strings.TrimSpace(field), 64)
	return err == nil
}

func (m *merges) warnings() []advice.Text {
	if m.repeated.row == 0 {
		return nil
	}
	return []advice.Text{advice.Textf("the number in the merged cells %s:%s is repeated in each of their rows, so a sum counts it several times; %s to leave the other rows NULL, or %s to confirm",
		m.repeated, m.last[m.repeated], advice.Option(textinput.Workbook, "merged: %s", mergedFirst).Set(), advice.Option(textinput.Workbook, "merged: %s", mergedRepeat).Set())}
}
