package csv

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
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
			if name == "" || !d.format.hasHeader {
				name = fmt.Sprint(numbered, c+1)
			}
			if c < len(d.format.names) {
				name = d.format.names[c]
			}

			grouped := format.TypeFlag(name, columnar.Type{Kind: columnar.Int64}, "decimal=,", "thousands=.")
			d.warn("the point in column %q could separate thousands, but is a decimal point by default; %s to confirm or, if it groups digits, use %s",
				name, set(`decimal: "."`), advice.Verbatim(grouped))
			return
		}
	}
}
