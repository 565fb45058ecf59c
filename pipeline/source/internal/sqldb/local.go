package sqldb

import (
	"time"

	"github.com/clinkctl/clinkctl/columnar"
)

// indexCondition returns a redundant condition, followed by " AND ", that lets the server use an
// index when the cursor is compared with the lower bound v. It returns "" for other comparisons, and
// for a cursor that needs no such help.
//
// No index serves a c.Expression that converts a column to UTC, so the condition is on the column
// itself, c.Local. It starts a day before v and therefore excludes no wanted row, since no time zone
// is a whole day from UTC.
func (c *cursor) indexCondition(operator string, v *columnar.Int128) string {
	isLowerBound := operator == ">" || operator == ">="
	if c.Local == "" || !isLowerBound {
		return ""
	}
	return c.Local + " > '" + timeOf(v).Add(-24*time.Hour).Format(wallClock) + "' AND "
}
