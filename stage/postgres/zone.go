package postgres

import (
	"context"
	"errors"
	"strings"
	"time"
	_ "time/tzdata" // containers often have no zone database

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/stage/options"
)

// zoneOption is the option time_zone. It is not part of the sink's shape, the options that identify
// an export, so a job that adds it keeps its committed keys.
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

// withOptions applies the options nul and time_zone to the fields in place, and returns them. The
// zone affects only fields that store instants in a column without a time zone.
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

// warnAboutZone adds a warning if instants are written as UTC to columns without a time zone,
// although the server's own conversion would use another zone. Setting time_zone silences the
// warning.
func (s *sink) warnAboutZone(ctx context.Context, fields []field) error {
	var names []string
	for _, f := range fields {
		if f.dropsZone() {
			names = append(names, dbconn.QuotePostgres(f.name))
		}
	}
	if names == nil || s.timeZone != "" {
		return nil
	}

	// Check two dates half a year apart, because a zone may equal UTC only in winter.
	rows, err := s.lookup(ctx, `SELECT current_setting('TimeZone')
		WHERE extract(timezone FROM now()) <> 0 OR extract(timezone FROM now() + interval '6 months') <> 0`)
	if !rows.Empty() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.warnings = append(s.warnings, message.Warnf(message.OfDestination, "the database's time zone is %s, but times in %s of %s are written in UTC; "+
			"set the postgres option time_zone to the database's zone, or to UTC to keep this",
			rows.Value(), strings.Join(names, ", "), s.name))
	}
	return err
}
