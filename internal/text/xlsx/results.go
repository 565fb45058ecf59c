package xlsx

import (
	"bytes"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// calculation is the calcPr element of a workbook. Its pointers are nil for the default, true.
type calculation struct {
	Mode      string `xml:"calcMode,attr"`
	OnLoad    bool   `xml:"fullCalcOnLoad,attr"`
	OnSave    *bool  `xml:"calcOnSave,attr"`
	Completed *bool  `xml:"calcCompleted,attr"`
}

// isStale reports whether the workbook says that its saved results may not be current. Automatic
// calculation keeps them current without calcOnSave, and calcOnSave does so in manual mode.
func (c calculation) isStale() bool {
	neverCalculates := c.Mode == "manual" && c.OnSave != nil && !*c.OnSave
	unfinished := c.Completed != nil && !*c.Completed
	return c.OnLoad || neverCalculates || unfinished
}

// results tracks the formula results of a sheet that cannot be trusted. Writers that calculate
// nothing save a zero or an empty value, so in a stale workbook neither is a result.
type results struct {
	stale    bool
	doubtful position              // the first formula of a stale workbook that has another result
	arrays   map[position]position // the last cell of each array formula that is not trusted, by its first
	zeros    map[position]bool     // the cells with a zero after the first of those
}

func uncached(at position) []byte { return []byte(textinput.UncachedCell + at.String()) }

// check records a cell, and reports whether its field can be trusted. If not, it is that of a formula
// without a result.
func (r *results) check(at position, c *content, field []byte) bool {
	if !c.hasFormula {
		if len(r.arrays) > 0 && isZero(c) {
			r.zeros[at] = true
		}
		return true
	}

	isPlaceholder := r.stale && (len(field) == 0 || isZero(c))
	hasResult := !isPlaceholder && !bytes.HasPrefix(field, []byte(textinput.UncachedCell))
	if r.stale && hasResult && r.doubtful.row == 0 {
		r.doubtful = at
	}
	if len(c.fills) > 0 && (r.stale || !hasResult) {
		_, r.arrays[at] = parseRange(string(c.fills))
	}
	return hasResult
}

// isZero reports whether a cell of any type stores 0 as its value.
func isZero(c *content) bool {
	v, err := strconv.ParseFloat(string(bytes.TrimSpace(c.value)), 64)
	isIndex := string(c.kind) == "s"
	return err == nil && v == 0 && !isIndex
}

func (r *results) warnings() []advice.Text {
	if r.doubtful.row == 0 {
		return nil
	}
	return []advice.Text{advice.Textf("the workbook was saved without calculating its formulas, so results such as that of cell %s may be outdated; %s",
		r.doubtful, textinput.AdviceRecalculate)}
}
