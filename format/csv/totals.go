package csv

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

var (
	// sumFormula matches a sheet's row that sums a column.
	sumFormula = regexp.MustCompile(`(^|,)\\[` + string(textinput.TotalMark) + `]`)
	// totalLabel matches a label that says nothing else, unlike the name of a shop such as Total Wine.
	totalLabel = regexp.MustCompile(`^(?i)\s*(grand |sub)?(total[es]?|totaal|sum|summe|suma|somme|gesamt|gesamtsumme|итого|合计|合計)[: ]*$`)
)

func (r gridRow) hasTotalLabel() bool {
	c := r.firstFilled()
	return c >= 0 && len(r.cells) > 1 && totalLabel.MatchString(r.cells[c])
}

func (e ending) hasSumFormula(r gridRow) bool {
	return e.cells && sumFormula.Match(e.text[r.start:r.end])
}

// isTotal reports whether the file marks row i as a total, or a number in it sums the rows above. Its label
// alone is enough only where the other rows have a number or a date.
func (e ending) isTotal(i int) bool {
	r := e.rows[i]
	if e.lines(r) == e.totalsLine || e.hasSumFormula(r) {
		return true
	}
	if r.hasTotalLabel() {
		above := e.column(r.firstFilled(), slices.Concat(e.first, e.rows[:i]))
		if every(above, isValue) || e.exceedsSample(r) {
			return true
		}
	}

	if isValue(r.cells[0]) { // an ID or a date, unless the first column has a total too
		return i >= minPlainAddends && e.sums(r, 0, e.rows[:i], false)
	}
	if slices.Contains(e.labels(i), r.cells[0]) {
		return false
	}

	// A few small numbers often add up by chance.
	isUnusual := e.hasUnusualLabel(i)
	isLarge := func(cell string) bool {
		x, _ := e.amount(cell) // 0 unless it is a number
		return math.Abs(x) >= 100
	}
	mayBeChance := i < 3 || i < minPlainAddends && !slices.ContainsFunc(r.cells, isLarge)
	return (isUnusual || !mayBeChance) && e.hasSum(i, isUnusual)
}

// minPlainAddends is how many rows a sum needs to show a total without any other sign.
const minPlainAddends = 5

// exceedsSample reports whether a number of r is greater than the sums of its column at both ends of a file
// that is not sampled whole.
func (e ending) exceedsSample(r gridRow) bool {
	above := slices.DeleteFunc(slices.Clone(e.rows), func(o gridRow) bool { return o.start >= r.start })
	for c, cell := range r.cells {
		total, ok := e.amount(cell)
		if ok && e.first != nil && exceeds(total, e.amounts(c, above)) && exceeds(total, e.amounts(c, e.first)) {
			return true
		}
	}
	return false
}

// isGrandTotal is isTotal for a row that others follow, where both its label and a sum must show it.
func (e ending) isGrandTotal(i int) bool {
	return e.first == nil && !isValue(e.rows[i].cells[0]) && e.hasUnusualLabel(i) && e.hasSum(i, false)
}

// precedesGroup reports whether more records follow the total in row i, and not a tax or an average: the
// next row fills more cells, or a later one sums just the rows in between.
func (e ending) precedesGroup(i int) bool {
	below := e.rows[i+1:]
	if below[0].filled() > e.rows[i].filled() {
		return true
	}
	for n, r := range below {
		for c, cell := range r.cells {
			total, _ := e.amount(cell) // 0 unless it is a number
			sum := 0.0
			for _, x := range e.amounts(c, below[:n]) {
				sum += x
			}
			if total != 0 && isRounded(total, sum) {
				return true
			}
		}
	}
	return false
}

// isSubtotal reports whether row i, which may be anywhere, says that it is a total and sums other rows.
func (e ending) isSubtotal(i int) bool {
	r := e.rows[i]
	switch {
	case e.hasSumFormula(r):
		return true
	case !r.saysTotal():
		return false
	case i == 0 && e.first == nil: // it may sum those below
		e.rows = append(slices.Clone(e.rows[1:]), r)
		return e.hasSum(len(e.rows)-1, false)
	}
	return e.first == nil && e.hasSum(i, true)
}

func (r gridRow) saysTotal() bool {
	c := r.firstFilled()
	return r.hasTotalLabel() || c >= 0 && strings.Contains(strings.ToLower(r.cells[c]), "total")
}

// labels returns the first fields of the records above row i.
func (e ending) labels(i int) []string { return e.column(0, slices.Concat(e.first, e.rows[:i])) }

func (e ending) hasUnusualLabel(i int) bool {
	label, labels := e.rows[i].cells[0], e.labels(i)
	if strings.TrimSpace(label) == "" && len(labels) == len(e.first)+i {
		return true
	}
	return e.rows[i].saysTotal() || label != "" && standsOut(label, labels, 1)
}

// hasSum applies sums to each field after the label of row i.
func (e ending) hasSum(i int, unusual bool) bool {
	for c := 1; c < len(e.rows[i].cells); c++ {
		if e.sums(e.rows[i], c, e.rows[:i], unusual) {
			return true
		}
	}
	return false
}

// minAddends is how many values a total must exceed at either end of a file that is not sampled whole.
const minAddends = 10

// sums reports whether field c of r is the sum of that of the rows above. Less is needed if the row's
// label is unusual: it may also sum the last group, or follow subtotals.
func (e ending) sums(r gridRow, c int, above []gridRow, unusual bool) bool {
	total, ok := e.amount(r.cells[c])
	if !ok || total == 0 {
		return false
	}
	addends := e.amounts(c, above)
	if math.Abs(total) < 10 && len(addends) < minPlainAddends && r.cells[0] != "" && !r.hasTotalLabel() { // as in 2, 3, 5
		return false
	}

	sum := 0.0
	maySumGroup := unusual && (r.saysTotal() || strings.TrimSpace(r.cells[0]) == "")
	for n, x := range slices.Backward(addends) {
		sum += x
		if maySumGroup && n < len(addends)-1 && isRounded(total, sum) {
			return true
		}
	}
	switch {
	case e.first != nil:
		return unusual && e.exceedsSample(r)
	case len(addends) < 2:
		return false
	case len(addends) == 2 && (isRounded(addends[1], 2*addends[0]) || math.Abs(total) < 10): // as in 1, 2, 3
		return false
	}
	return isRounded(total, sum) || unusual && isRounded(2*total, sum)
}

// isRounded reports whether a total equals a sum, apart from the rounding of its addends.
func isRounded(total, sum float64) bool { return math.Abs(total-sum) <= math.Abs(total)/900 }

func exceeds(total float64, addends []float64) bool {
	total = math.Abs(total)
	for _, x := range addends {
		total -= math.Abs(x)
	}
	return total >= 0 && len(addends) >= minAddends
}

// amounts returns the numbers other than zero in field c.
func (g grid) amounts(c int, rows []gridRow) (numbers []float64) {
	for _, text := range g.column(c, rows) {
		if x, ok := g.amount(text); ok && x != 0 {
			numbers = append(numbers, x)
		}
	}
	return numbers
}

var endsInCents = regexp.MustCompile(`\d,\d\d?\D*$`)

// amount parses a number, which may have a currency sign and grouped digits.
func (d *dialect) amount(text string) (float64, bool) {
	group, point := ',', '.'
	if d.comma || endsInCents.MatchString(text) {
		group, point = point, group
	}
	x, err := strconv.ParseFloat(strings.Map(func(c rune) rune {
		switch {
		case c == point:
			return '.'
		case c == group || c == '\\' || unicode.IsSpace(c) || unicode.Is(unicode.Sc, c):
			return -1
		}
		return c
	}, text), 64)
	return x, err == nil && !math.IsInf(x, 0) && !math.IsNaN(x)
}
