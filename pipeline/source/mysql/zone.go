package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// noteLocalTimes records which of a relation's columns the session shows in local time.
func (db *database) noteLocalTimes(fields []sqldb.Field) {
	db.local = map[string]bool{}
	for _, f := range fields {
		if db.zone != "" && f.Type.Kind == columnar.TimestampTZ {
			db.local[f.Name] = true
		}
	}
}

// inUTC returns the SQL for a column's value in UTC. For a TIMESTAMP in a session with a time zone,
// it uses Unix time, because local time is ambiguous when daylight saving time ends. Other columns
// are only quoted.
func (db *database) inUTC(name string) string {
	quoted := sqldb.MySQL.Quote(name)
	if !db.local[name] {
		return quoted
	}
	return "(TIMESTAMP'1970-01-01 00:00:00' + INTERVAL UNIX_TIMESTAMP(" + quoted + ") SECOND)"
}

// inZone makes the cursor of an incremental job compare its column in UTC, if the session shows that
// column in local time.
func (db *database) inZone(name string, c sqldb.Cursor) sqldb.Cursor {
	if db.local[name] {
		c.Expression, c.Local = db.inUTC(name), sqldb.MySQL.Quote(name)
	}
	return c
}

// repeatedHour is the refusal of a row that meets repeatedHourCondition.
const repeatedHour = "some TIMESTAMP values are in the hour that daylight saving time repeats, which the server may return an hour early from a view or query; " +
	"export the table itself, select UNIX_TIMESTAMP of its column, or use an offset as time_zone"

// repeatedHourCondition returns a SQL condition for the rows with a TIMESTAMP in the hour that
// daylight saving time repeats. Such a value may be wrong, because the server passes it through some
// temporary tables and functions as a local time. The result is "" if that cannot happen: without
// such columns, with a fixed offset as the zone, or when a table is read directly.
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
