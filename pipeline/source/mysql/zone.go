package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// inUTC returns an expression for a column that gives a TIMESTAMP in UTC. It does not convert the
// session's local time, which is ambiguous when daylight saving time ends.
func (db *database) inUTC(name string) string {
	quoted := sqldb.MySQL.Quote(name)
	if !db.local[name] {
		return quoted
	}
	return "(TIMESTAMP'1970-01-01 00:00:00' + INTERVAL UNIX_TIMESTAMP(" + quoted + ") SECOND)"
}

// inZone adapts a cursor to the session's zone.
func (db *database) inZone(name string, c sqldb.Cursor) sqldb.Cursor {
	if db.local[name] {
		c.Expression, c.Local = db.inUTC(name), sqldb.MySQL.Quote(name)
	}
	return c
}

// repeatedHour is the warning for a row that meets the condition of ambiguous.
const repeatedHour = "some TIMESTAMP values are in the hour that daylight saving time repeats, which the server may return an hour early from a view or query; " +
	"export the table itself, select UNIX_TIMESTAMP of its column, or use an offset as time_zone"

// ambiguous returns a condition for the rows in which the server may have lost an instant, or "".
// It passes a TIMESTAMP through some temporary tables and functions as a local time.
func (db *database) repeatedHourCondition(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (string, error) {
	var conditions []string
	for _, f := range fields {
		if db.local[f.Name] {
			conditions = append(conditions, fmt.Sprintf(
				"FROM_UNIXTIME(UNIX_TIMESTAMP(%s) + 3600) = FROM_UNIXTIME(UNIX_TIMESTAMP(%[1]s))", sqldb.MySQL.Quote(f.Name)))
		}
	}
	if conditions == nil || db.zone[0] == '+' || db.zone[0] == '-' {
		return "", nil
	}
	isTable, err := db.isBaseTable(ctx, r)
	if isTable {
		return "", nil
	}
	return strings.Join(conditions, " OR "), err
}
