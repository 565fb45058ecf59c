package sqldb

import (
	"time"
	_ "time/tzdata" // containers often have no zone database

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Cursor describes how SQL compares a cursor column. An incremental job uses that column to find new
// rows: each run reads a window, which is the rows with low < cursor <= high.
type Cursor struct {
	Expression string        // the SQL expression that is compared with the bounds
	Local      string        // if Expression converts a column to UTC, that column, which an index can serve
	Invalid    string        // condition for rows that no window would contain
	Precision  time.Duration // smallest step of a timestamp
	UTC        string        // suffix that marks a timestamp literal as UTC
	FromUnix   string        // SQL that converts the column from Unix seconds to a UTC time in whole seconds
}

// wallClock is the layout of a timestamp literal without a time zone.
const wallClock = "2006-01-02 15:04:05.000000"

// cursor converts between cursor values, their text, and SQL conditions.
//
// A value is an integer, or a time in microseconds since 1970 on the column's clock: for a column
// without a time zone, the local time is counted as if it were UTC. A nil value is lower than every
// other value.
type cursor struct {
	Cursor
	kind columnar.Kind  // Int64 for any integer, Date, Timestamp or TimestampTZ
	zone *time.Location // the job's --cursor-zone; UTC if it has none
}

// newCursor returns the cursor for a column of type t. It rejects types that cannot be a cursor, and
// a date or timestamp without a time zone unless the job names one.
func newCursor(c Cursor, t columnar.Type, cfg *plan.Cursor) (*cursor, error) {
	zone, err := time.LoadLocation(cfg.Zone)
	if err != nil {
		return nil, Refusef("unknown cursor time zone %q; use an IANA name such as UTC or Europe/Berlin", cfg.Zone)
	}

	switch k := t.Kind; {
	case columnar.Int8 <= k && k <= columnar.Uint64, k == columnar.Decimal && t.Scale == 0:
		t.Kind = columnar.Int64
	case k == columnar.TimestampTZ:
		// The values are instants, so the job need not name a zone.
	case k != columnar.Date && k != columnar.Timestamp:
		return nil, Refusef("cursor column %s has type %s; use an integer, date or timestamp column", cfg.Column, t)
	case cfg.Zone == "":
		return nil, Refusef("cursor column %s has no time zone; name the one that its values are written in, as with %s", cfg.Column, advice.Flags("--cursor-zone UTC"))
	case k == columnar.Date:
		c.Precision = 24 * time.Hour
	}

	return &cursor{Cursor: c, kind: t.Kind, zone: zone}, nil
}

// parse converts a position, as a job has stored it or a user has typed it, to a value. It returns
// nil for "".
func (c *cursor) parse(text string) (*columnar.Int128, error) {
	if text == "" {
		return nil, nil
	}

	if c.kind == columnar.Int64 {
		v, err := columnar.ParseDecimal([]byte(text), columnar.MaxPrecision, 0)
		if err != nil {
			return nil, Refusef("cursor position %q is not an integer", text)
		}
		return &v, nil
	}

	// A time with an offset is an instant, which is converted to the column's clock.
	if micros, err := columnar.ParseTimestampTZ([]byte(text)); err == nil {
		return valueOf(c.onClock(time.UnixMicro(micros))), nil
	}

	// A time without an offset is local to the job's zone. Unless the column holds instants, such a
	// time is already on the column's clock, and parsing it as UTC leaves it unchanged.
	zone := time.UTC
	if c.kind == columnar.TimestampTZ {
		zone = c.zone
	}
	for _, layout := range []string{time.DateOnly, time.DateTime, "2006-01-02T15:04:05"} {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return valueOf(t), nil
		}
	}

	return nil, Refusef("cursor position %q is not a date or timestamp; write it like 2026-01-31 or 2026-01-31T12:00:00Z", text)
}

// read parses a value that the server has returned. A time without an offset is on the column's clock.
func (c *cursor) read(text string) (*columnar.Int128, error) {
	inUTC := *c
	inUTC.zone = time.UTC
	return inUTC.parse(text)
}

// below reports whether a is lower than b. nil is lower than every other value.
func below(a, b *columnar.Int128) bool { return b != nil && (a == nil || a.Compare(*b) < 0) }

// valueOf converts a time on the column's clock to a cursor value.
func valueOf(t time.Time) *columnar.Int128 { return new(columnar.Int128Of(t.UnixMicro())) }

// timeOf converts the value of a date or timestamp cursor to a time on the column's clock.
func timeOf(v *columnar.Int128) time.Time { return time.UnixMicro(int64(v.Lo)).UTC() }

// text formats a value, which must not be nil, as a position that parse accepts.
func (c *cursor) text(v *columnar.Int128) string {
	switch c.kind {
	case columnar.Date:
		return timeOf(v).Format(time.DateOnly)
	case columnar.Timestamp:
		return timeOf(v).Format("2006-01-02T15:04:05.999999")
	case columnar.TimestampTZ:
		return timeOf(v).Format(time.RFC3339Nano)
	}
	return string(columnar.AppendDecimal(nil, *v, 0))
}

// compare returns a SQL condition that compares the cursor with v, such as "id <= 42". The value is
// written as a literal, because MySQL could compare a large integer as a float if it were a text
// parameter. The literal is rendered from the parsed value, never from a user's text.
func (c *cursor) compare(operator string, v *columnar.Int128) string {
	literal := c.text(v)
	switch c.kind {
	case columnar.Date:
		literal = "'" + literal + "'"
	case columnar.Timestamp:
		literal = "'" + timeOf(v).Format(wallClock) + "'"
	case columnar.TimestampTZ:
		literal = "'" + timeOf(v).Format(wallClock) + c.UTC + "'"
	}
	return c.indexCondition(operator, v) + c.Expression + " " + operator + " " + literal
}

// noRows is a SQL condition that no row satisfies.
const noRows = "1 = 0"

// between returns the SQL condition low < cursor <= high. A nil low sets no lower bound, and a nil
// high selects no rows.
func (c *cursor) between(low, high *columnar.Int128) string {
	switch {
	case high == nil:
		return noRows
	case low == nil:
		return c.compare("<=", high)
	}
	return c.compare(">", low) + " AND " + c.compare("<=", high)
}

// onClock converts an instant to the column's clock. For a column without a time zone that is
// written in Berlin, 12:00 UTC in winter becomes 13:00 UTC.
func (c *cursor) onClock(t time.Time) time.Time {
	if c.kind == columnar.TimestampTZ {
		return t
	}
	_, offset := t.In(c.zone).Zone()
	return t.Add(time.Duration(offset) * time.Second)
}

// before returns the highest value of a time cursor that a row written at or after t cannot receive.
// For example, if the column has whole seconds and t is 12:00:05.7, the result is 12:00:04.
func (c *cursor) before(t time.Time) *columnar.Int128 {
	lowest := c.onClock(t)

	// When daylight saving time ends, an hour's values are assigned a second time.
	if _, end := t.In(c.zone).ZoneBounds(); end.After(t) && c.onClock(end).Before(lowest) {
		lowest = c.onClock(end)
	}

	return valueOf(lowest.Truncate(c.Precision).Add(-c.Precision))
}
