package csv

import (
	"regexp"
	"slices"
	"strings"
)

var pointThousands = regexp.MustCompile(`^-?([1-9]\d{0,2}\.\d{3}|\d{1,3})$`)

// checkPoints warns about a column in which every point could separate thousands. Spreadsheets
// write semicolons in the locales where 1.250 means 1250.
func (d *detection) checkPoints() {
	if d.Passthrough || d.format.given("decimal") || string(d.grid.delimiter) != ";" {
		return
	}
	for c, name := range d.grid.header().cells {
		values := d.grid.column(c, d.grid.body())
		if slices.ContainsFunc(values, func(v string) bool { return strings.Contains(v, ".") }) && every(values, pointThousands.MatchString) {
			d.warn(`the point in column %q could separate thousands, but is a decimal point by default; %s to confirm, `+
				`or %s and declare the column with thousands: "."`, name, set(`decimal: "."`), set(`decimal: ","`))
			return
		}
	}
}
