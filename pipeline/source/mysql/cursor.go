package mysql

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Cursor implements sqldb.Database. It returns the SQL with which an incremental job finds new rows
// by a column.
func (db *database) Cursor(f sqldb.Field) sqldb.Cursor {
	name := sqldb.MySQL.Quote(f.Name)
	c := sqldb.Cursor{
		Expression: name,
		Invalid:    name + " IS NULL",
		Precision:  time.Duration(math.Pow10(9 - f.Own.(column).scale)),
		FromUnix:   "TIMESTAMP'1970-01-01 00:00:00' + INTERVAL " + name + " SECOND",
	}

	// A zero date is invalid too. It is written as a number, because some SQL modes reject the
	// string.
	if f.Type.Kind.Temporal() {
		c.Invalid += " OR " + name + " = 0"
	}

	return db.inZone(f.Name, c)
}

// Clock implements sqldb.Server. It returns the server's time in UTC.
func (db *database) Clock(ctx context.Context) (time.Time, error) {
	rows, err := db.Query(ctx, "SELECT UTC_TIMESTAMP(6)")
	if err != nil {
		return time.Time{}, err
	}
	return time.Parse(time.DateTime, rows.Value())
}

// Horizon implements sqldb.Database. It returns a time such that later snapshots contain every
// commit before it: the server's clock, minus the replication delay on a replica.
func (db *database) Horizon(ctx context.Context) (time.Time, error) {
	type serverFacts struct{ Clock, ReadOnly, Version string }
	facts, err := dbconn.CollectOne[serverFacts](db.Query(ctx,
		"SELECT UTC_TIMESTAMP(6) AS clock, @@read_only AS read_only, VERSION() AS version"))
	if err != nil {
		return time.Time{}, err
	}
	now, err := time.Parse(time.DateTime, facts.Clock)
	if err != nil {
		return now, err
	}

	delay, err := db.replicationDelay(ctx, strings.Contains(facts.Version, "MariaDB"))
	if errorNumber(err) == errPrivilegeNeeded {
		// Without the privilege to ask, assume that a writable server is a primary.
		if facts.ReadOnly == "0" || facts.ReadOnly == "OFF" {
			return now, nil
		}
		err = fmt.Errorf("cannot read the replication delay of this read-only server: %w", err)
	}
	return now.Add(-delay), err
}

var errNotReplicating = errors.New("replication is not running, so rows may be missing; restart it or read from the primary")

// replicationDelay returns the delay of the slowest replication channel, which is at least a second,
// or 0 on a primary. It returns errNotReplicating if a channel has stopped.
func (db *database) replicationDelay(ctx context.Context, mariadb bool) (delay time.Duration, err error) {
	statement := "SHOW REPLICA STATUS"
	if mariadb {
		statement = "SHOW ALL SLAVES STATUS"
	}

	type channelStatus struct {
		SecondsBehind string `db:"Seconds_Behind_Source|Seconds_Behind_Master,optional"` // NULL if the channel has stopped
	}
	channels, err := dbconn.CollectSubset[channelStatus](db.Conn.Query(ctx, statement))
	if errorNumber(err) == errSyntax { // before MySQL 8.0.22
		channels, err = dbconn.CollectSubset[channelStatus](db.Conn.Query(ctx, "SHOW SLAVE STATUS"))
	}

	for _, channel := range channels {
		if channel.SecondsBehind == "" {
			return 0, errNotReplicating
		}
		seconds, err := strconv.Atoi(channel.SecondsBehind)
		if err != nil {
			return 0, err
		}
		delay = max(delay, time.Duration(seconds+1)*time.Second) // the server rounds down
	}
	return delay, err
}

// autoIncrement matches the output of SHOW CREATE TABLE. It captures the name of the AUTO_INCREMENT
// column, and then the counter's next value.
var autoIncrement = regexp.MustCompile("\n  [`\"]([^`\"]+)[`\"] [^'\n]* AUTO_INCREMENT(?s:.*)\n\\)[^'\n]* AUTO_INCREMENT=(\\d+)")

// LastAssigned implements sqldb.Counter. It returns the last AUTO_INCREMENT value of a column, or ""
// if that is unknown. It avoids information_schema, where MySQL caches the value for a day.
func (db *database) LastAssigned(ctx context.Context, table, column string) (string, error) {
	definition, err := dbconn.MySQLDefinition(db.Query(ctx, "SHOW CREATE TABLE "+table))
	if errorNumber(err) == errTableDenied {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	match := autoIncrement.FindStringSubmatch(definition)
	if match == nil || match[1] != column {
		return "", nil
	}
	next, err := strconv.ParseUint(match[2], 10, 64)
	return strconv.FormatUint(next-1, 10), err
}
