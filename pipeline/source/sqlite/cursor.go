package sqlite

import (
	"cmp"
	"context"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

var _ interface {
	sqldb.TextTimes
	sqldb.Limited
} = (*database)(nil)

// TimeKind implements sqldb.TextTimes. It reads up to n values of a cursor column that was sampled
// as strings, and returns Timestamp if any value lacks an offset, and otherwise TimestampTZ.
//
// It accepts up to nine fractional digits. Values with and without an offset may be mixed only if
// the latter are in UTC, as SQLite's date functions assume.
func (db *database) TimeKind(ctx context.Context, r sqldb.Relation, f sqldb.Field, n int64) (columnar.Kind, error) {
	rows, err := db.Read(ctx, r, []sqldb.Field{f})
	if err != nil {
		return 0, err
	}
	defer rows.Close()

	var row []byte
	var local, zoned string // an example of a value without an offset, and of a value with one
	for range n {
		row, err = rows.Append(row[:0])
		if err == io.EOF {
			break
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return 0, err
		}

		cell, _, _ := sqldb.NextCell(row, 0)
		if cell == nil {
			continue
		}
		switch text := cell[1:]; { // the first byte is the storage class
		case parses(text, columnar.TimestampTZNS):
			zoned = string(text)
		case parses(text, columnar.TimestampNS):
			local = string(text)
		default:
			return 0, sqldb.Refusef("cursor column %s has type string because of values such as %.60q; it must hold only integers, only dates or only ISO 8601 timestamps",
				f.Name, text)
		}
	}

	if local == "" {
		return columnar.TimestampTZ, nil
	}
	zone := db.plan.Source.Cursor.Zone
	localIsUTC := zone == "UTC" || zone == "Etc/UTC"
	if zoned != "" && !localIsUTC {
		return 0, sqldb.Refusef("cursor column %s has values with an offset, such as %q, and without, such as %q; if the latter are in UTC, use --cursor-zone UTC, and otherwise convert them in a query",
			f.Name, zoned, local)
	}
	return columnar.Timestamp, nil
}

// parses reports whether text is a valid timestamp of the nanosecond kind k.
func parses(text []byte, k columnar.Kind) bool {
	_, err := columnar.ParseNanos(text, k)
	return err == nil
}

// CursorLimit implements sqldb.Limited. It tells the user that a time cursor cannot detect rows
// that commit late. An integer cursor has no such limit: with one writer at a time, integers commit
// in order.
func (db *database) CursorLimit(_ context.Context, _ sqldb.Relation, integer bool) (string, error) {
	if integer {
		return "", nil
	}
	return "SQLite does not show a reader the open transaction, so only the lag protects rows that commit late", nil
}
