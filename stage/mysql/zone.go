package mysql

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // containers often have no zone database

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// unknownTimeZone is the server's error number for a zone that it does not have.
const unknownTimeZone = 1298

var (
	zoneOffset = regexp.MustCompile(`^[+-](0\d|1[0-3]):[0-5]\d$`)
	zoneName   = regexp.MustCompile(`^[A-Za-z][\w/+-]*$`)
)

// parseZone reads the option time_zone. It returns nil for UTC. A valid name is safe in an SQL string.
func parseZone(name string) (*time.Location, error) {
	switch {
	case name == "" || name == "UTC" || name == "+00:00":
		return nil, nil
	case zoneOffset.MatchString(name):
		offset, err := time.ParseDuration(strings.Replace(name, ":", "h", 1) + "m")
		return time.FixedZone(name, int(offset.Seconds())), err
	case zoneName.MatchString(name) && name != "Local":
		if zone, err := time.LoadLocation(name); err == nil {
			return zone, nil
		}
	}
	return nil, errors.New("must be UTC, an offset such as +09:00, or a zone such as Asia/Tokyo")
}

// checkZone validates the option time_zone.
func checkZone(name string) error {
	_, err := parseZone(name)
	return err
}

// offsetAt returns how far a zone is ahead of UTC at an instant. Both numbers are in microseconds.
func offsetAt(zone *time.Location, instant int64) int64 {
	_, seconds := time.UnixMicro(instant).In(zone).Zone()
	return int64(seconds) * 1_000_000
}

// instantsOf returns the instants at which a zone's clocks show a time: none if they skip it, and
// two if they repeat it. All are in microseconds.
func instantsOf(zone *time.Location, local int64) (instants []int64) {
	const day = 86400 * 1_000_000

	// Try the offsets of the day before and the day after, which differ around a clock change.
	for _, near := range []int64{local - day, local + day} {
		offset := offsetAt(zone, near)
		if offsetAt(zone, local-offset) == offset && !slices.Contains(instants, local-offset) {
			instants = append(instants, local-offset)
		}
	}
	return instants
}

// inZone returns a time as the session writes it, and as the instant that a TIMESTAMP would store.
// isInstant says whether micros is an instant in UTC, rather than already a local time.
//
// ok is false if the column is a TIMESTAMP, and the server could not derive the instant from the
// local time, because daylight saving skips that time or, with isInstant, repeats it.
func (c *column) inZone(micros int64, isInstant bool) (local, instant int64, ok bool) {
	local = micros
	if c.zone == nil {
		return local, local, true
	}

	if isInstant {
		local += offsetAt(c.zone, micros)
	}
	if c.base != "timestamp" {
		return local, local, true
	}

	instants := instantsOf(c.zone, local)
	isSkipped := len(instants) == 0
	isAmbiguous := isInstant && len(instants) > 1
	if isSkipped || isAmbiguous {
		return 0, 0, false
	}
	return local, instants[0], true
}

// respellDate appends a date or timestamp in ISO 8601 to dst. text may be the end of dst's array.
func respellDate(dst, text []byte) ([]byte, error) {
	if spelling.IsPlainISO(text) {
		return append(dst, text...), nil
	}
	if canonical, kind := spelling.Temporal(nil, text, true); kind != 0 {
		return append(dst, canonical...), nil
	}
	if spelling.DateFormats(string(text)) != nil || spelling.ShortDateFormats(text) != nil {
		return nil, upsert.NotADate(text)
	}
	return append(dst, text...), nil
}

// hasOffset reports whether a timestamp in ISO 8601 is an instant.
func hasOffset(text []byte) bool {
	return len(text) > len(time.DateOnly) && bytes.ContainsAny(text[len(time.DateOnly):], "Zz+-")
}

// refuseLocalTime returns the error for a time without an offset, which the server's other clients would take
// to be in another zone than this session does.
func (c *column) refuseLocalTime(text []byte) error {
	return &format.DataError{Offset: format.Unplaced, Value: string(text),
		Reason: advice.Textf("has no offset, and the server's time zone is %s", c.serverZone),
		Advice: advice.Textf("say which zone it is in, with the server's as in %s, or with %s",
			advice.Flags("--set sinks.0.mysql.time_zone="+suggestedZone(c.serverZone)), advice.Flags("--set sinks.0.mysql.time_zone=UTC"))}
}

// suggestedZone returns the server's zone if time_zone accepts it, and otherwise a placeholder.
func suggestedZone(serverZone string) string {
	if zoneOffset.MatchString(serverZone) || strings.Contains(serverZone, "/") {
		return serverZone
	}
	return "AREA/CITY"
}

// reviewZone finds the columns that get other values from this session, which is in UTC, than from clients in
// the server's own zone, unless the job sets time_zone. It makes those of matched, which are the columns of the
// source, refuse a time without an offset. It refuses those that default to the current time.
func (s *store) reviewZone(ctx context.Context, source []columnar.Column, matched []*column) error {
	if s.timeZone != "" {
		return nil
	}

	// Find the TIMESTAMP columns and those that the server sets to the current time, provided that
	// its zone differs from UTC now or in six months.
	type timeColumn struct{ ColumnName, DataType, ServerZone string }
	rows, err := dbconn.Collect[timeColumn](s.queryCatalog(ctx, catalogQuery{
		view:   "columns",
		output: "column_name, data_type, if(@@global.time_zone = 'SYSTEM', @@system_time_zone, @@global.time_zone) AS server_zone",
		rest: `AND (data_type = 'timestamp' OR extra LIKE '%on update%' OR data_type IN ('datetime', 'date', 'time') AND lower(column_default) REGEXP 'cur|now')
			AND (CONVERT_TZ(now(), '+00:00', @@global.time_zone) <> now() OR CONVERT_TZ(now() + INTERVAL 6 MONTH, '+00:00', @@global.time_zone) <> now() + INTERVAL 6 MONTH)
			ORDER BY ordinal_position`,
	}))

	var names []string
	for _, row := range rows {
		i := slices.IndexFunc(source, func(c columnar.Column) bool { return strings.EqualFold(c.Name, row.ColumnName) })
		isWritten := i >= 0
		getsLocalTimes := isWritten &&
			source[i].Type.Kind.Micros() != columnar.TimestampTZ &&
			parseNative(source[i].Native).base != "timestamp"

		// The session's zone decides how a TIMESTAMP reads a time without an offset, and which current
		// time the server puts into the other types.
		readsAsUTC := row.DataType == "timestamp" && getsLocalTimes
		defaultsToUTC := row.DataType != "timestamp" && !isWritten
		if readsAsUTC {
			matched[i].serverZone = row.ServerZone
		}
		if defaultsToUTC {
			names = append(names, quoteName(row.ColumnName))
		}
	}

	if names == nil {
		return err
	}
	zone := suggestedZone(rows[0].ServerZone)
	return stage.Refuse(advice.Errorf("the server's time zone is %s, so it would fill %s of %s with other times than it does for its other clients; "+
		"choose its zone with %s, or UTC with %s", rows[0].ServerZone, strings.Join(names, ", "), s.name,
		advice.Flags("--set sinks.0.mysql.time_zone="+zone), advice.Flags("--set sinks.0.mysql.time_zone=UTC")))
}
