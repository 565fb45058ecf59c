package cause

import (
	"fmt"
	"strings"
)

// maxColumns is the number of names that OfColumns lists.
const maxColumns = 5

// separators removes from a name what separates the parts of a stored reason.
var separators = strings.NewReplacer("(", "[", ")", "]", ": ", ":", "\n", " ")

// OfColumns returns Columns with the names of those that differ. They must be known to be names, since
// the header of a file may really be a row. They take the place of a reply's code, which Of skips.
func OfColumns(names ...string) Cause {
	if len(names) == 0 {
		return Columns
	}

	list := separators.Replace(strings.Join(names[:min(len(names), maxColumns)], ", "))
	if len(names) > maxColumns {
		list += fmt.Sprintf(" and %d more", len(names)-maxColumns)
	}
	return Columns + Cause(" ("+list+")")
}

// General returns a stored reason without its places and columns, so that tables can be grouped by it.
func (c Cause) General() Cause {
	last := c.WithoutPlace()
	if Of(string(last)) == Columns {
		return Columns
	}
	return last
}
