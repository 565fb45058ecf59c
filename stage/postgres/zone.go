package postgres

import (
	"context"
	"errors"
	"strings"
	"time"
	_ "time/tzdata" // containers often have no zone database

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

// zoneOption is the option time_zone. It is not part of the sink's shape, the options that identify
// an export, so a job that adds it keeps its committed keys.
var zoneOption = options.Option[settings]{
	Name: "time_zone", Help: "time zone in which a timestamptz is written to a timestamp column, such as Europe/Berlin; needed unless the database's zone is UTC",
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

// checkZone refuses to write instants to columns without a time zone if the database's zone is not UTC,
// unless the job says which of the two it means.
func (s *sink) checkZone(ctx context.Context, fields []field) error {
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
	if err != nil || rows.Empty() {
		return err
	}

	return stage.Refuse(advice.Errorf("%s of %s has no time zone, and the database's is %s; %s to store local times, or %s",
		strings.Join(names, ", "), s.name, rows.Value(),
		advice.SetOption(backendName, "time_zone", rows.Value()), advice.SetOption(backendName, "time_zone", "UTC")))
}
