package sqldb

import (
	"time"

	"github.com/clinkctl/clinkctl/columnar"
)

// indexCondition returns a condition and AND, or "". The condition is on c.Local, and follows from the
// comparison of c.Expression with a lower bound, since no zone is a whole day from UTC.
func (c *cursor) indexCondition(operator string, v *columnar.Int128) string {
	isLowerBound := operator == ">" || operator == ">="
	if c.Local == "" || !isLowerBound {
		return ""
	}
	return c.Local + " > '" + timeOf(v).Add(-24*time.Hour).Format(wallClock) + "' AND "
}
