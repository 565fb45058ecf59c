package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // containers often have no zone database

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/options"
)

// zoneOption is not part of the sink's shape, so that a job which adds it keeps its keys.
var zoneOption = options.Option[settings]{
	Name: "time_zone", Help: "time zone in which a timestamptz is written to a timestamp column, such as Europe/Berlin; default: UTC",
	Read: options.Text(func(s *settings) *string { return &s.timeZone }, func(name string) error {
		if _, err := time.LoadLocation(name); err != nil || name == "Local" {
			return errors.New("must be UTC or a zone such as Europe/Berlin")
		}
		return nil
	}),
}

// dropsZone reports whether the field stores instants in a column without a time zone.
func (f *field) dropsZone() bool {
	from := f.from
	for from.Kind == columnar.List {
		from = from.Fields[0].Type
	}
	return f.kind == columnar.Timestamp && from.Kind.Micros() == columnar.TimestampTZ
}

// withOptions makes the fields write such instants in the zone of the option time_zone, and applies nul.
func (s settings) withOptions(fields []field) []field {
	zone, _ := time.LoadLocation(s.timeZone) // the option has been validated
	for i := range fields {
		fields[i].replacesNUL = s.nul == "replace"
		if zone != time.UTC && fields[i].dropsZone() {
			fields[i].zone = zone
		}
	}
	return fields
}

// appendLocal appends the time that the clocks of the field's zone show at an instant.
func (f *field) appendLocal(dst []byte, instant int64, kind columnar.Kind) []byte {
	t := time.UnixMicro(instant)
	if kind.IsNanos() {
		t = time.Unix(0, instant)
	}
	return t.In(f.zone).AppendFormat(dst, "2006-01-02 15:04:05.999999999")
}

// warnAboutZone adds a warning if columns get other values than the server's own conversion gives.
func (s *sink) warnAboutZone(ctx context.Context, conn *pgconn.PgConn, fields []field) error {
	var names []string
	for _, f := range fields {
		if f.dropsZone() {
			names = append(names, dbconn.QuotePostgres(f.name))
		}
	}
	if names == nil || s.timeZone != "" {
		return nil
	}
	rows, err := dbconn.Query(ctx, conn, `SELECT current_setting('TimeZone')
		WHERE extract(timezone FROM now()) <> 0 OR extract(timezone FROM now() + interval '6 months') <> 0`)
	if !rows.Empty() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.warnings = append(s.warnings, fmt.Sprintf("the database's time zone is %s, but times in %s of %s are written in UTC; "+
			"set the postgres option time_zone to the database's zone, or to UTC to keep this",
			rows.Value(), strings.Join(names, ", "), s.name))
	}
	return err
}
