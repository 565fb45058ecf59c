package postgres

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Layout implements upsert.Store. It checks that the source can be upserted into the table, and
// returns how each column is encoded and validated. With create, it may create a missing table.
func (s store) Layout(ctx context.Context, source upsert.Source, create bool) (l upsert.Layout, err error) {
	if !s.exists && !create {
		return l, s.missing()
	}
	matched, err := s.prepareTable(ctx, &columnar.Schema{Columns: source.Columns})
	if err != nil {
		return l, dbconn.Refuse(err)
	}

	l, err = s.layout(ctx, source, matched)
	if sqlState(err) == lockNotAvailable {
		return l, s.explain(ctx, err, 0)
	}
	return l, dbconn.Refuse(err)
}

// layout builds the result of Layout for an existing table, and checks its unique key and the
// role's privileges. matched has the table's column for each of the source's.
func (s store) layout(ctx context.Context, source upsert.Source, matched []column) (l upsert.Layout, err error) {
	if s.Changes {
		if err := s.checkTriggers(ctx); err != nil {
			return l, err
		}
	}

	type tableFacts struct {
		MayDelete bool
		MayFillIn bool // a BEFORE INSERT trigger may replace NULLs
	}
	facts, err := dbconn.CollectOne[tableFacts](s.lookup(ctx, `SELECT has_table_privilege(arg1, 'DELETE') AS may_delete,
		EXISTS (SELECT FROM pg_trigger WHERE tgrelid = arg1::regclass AND tgtype & 7 = 7) AS may_fill_in`, s.name))
	if err != nil {
		return l, err
	}

	fields := make([]upsert.Field, len(matched))
	for _, f := range s.withOptions(newFields(source.Columns, matched)) {
		fields[f.index] = upsert.Field{Name: f.name, NotNull: f.notNull && !facts.MayFillIn, Encode: f.appendChecked,
			Verify: func(ctx context.Context, values [][]byte) error { return s.verify(ctx, f.column, values) }}
		if f.holdsSource() {
			fields[f.index].EncodeBulk = f.appendBulk
			fields[f.index].BulkType = f.base
		}
	}

	l = source.Layout(fields)
	l.Check = func(op upsert.Op) error {
		if op.Delete && !facts.MayDelete {
			return fmt.Errorf("the row is a delete; grant the DELETE privilege on %s", s.name)
		}
		return nil
	}

	// EXPLAIN checks the privileges for the statements without running them.
	var names upsert.Columns
	var written []column
	for _, i := range source.Key {
		names.Key = append(names.Key, matched[i].name)
		written = append(written, matched[i])
	}
	for _, f := range l.Values {
		names.Values = append(names.Values, f.Name)
		written = append(written, matched[f.Source])
	}
	t, err := s.keyedTable(ctx, names, written)
	if err != nil {
		return l, err
	}

	checks := []statement{t.statement("EXPLAIN "+t.upsertSQL(), nil, len(t.written))}
	if s.DeleteMissing || s.Changes {
		checks = append(checks, t.statement("EXPLAIN "+t.deleteSQL(), nil, len(t.key)))
	}
	_, err = s.ask(ctx, checks...)
	return l, err
}

// appendChecked implements upsert.Field.Encode. It appends the text of the cursor's next value, and
// validates it as far as it can without the server. If that leaves doubt, it returns the text with
// upsert.ErrUnchecked, and the caller has the server verify the value.
func (f *field) appendChecked(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) ([]byte, error) {
	start := len(dst)
	dst, err := f.appendText(dst, b, cursor, f.array)
	if err != nil {
		return nil, err
	}

	text, bad := f.withoutNUL(dst[start:])
	if bad == nil {
		text, bad = f.unambiguous(text)
	}
	if bad != nil {
		return nil, bad
	}
	if !bytes.Equal(text, dst[start:]) {
		dst = append(dst[:start], text...)
		text = dst[start:]
	}

	valid := false
	switch {
	case f.exact != nil && !f.exact(text):
		return nil, upsert.Inexact(text, f.declared, f.hasMicros())
	case f.localize != nil:
		dst = append(dst[:start], f.localize(text)...)
	case f.array: // only the server can validate an array
	case f.kind == columnar.Int16 || f.kind == columnar.Int32 || f.kind == columnar.Int64:
		n, err := columnar.ParseInt(f.trimInteger(bytes.TrimSpace(text)), f.kind)
		if err != nil {
			return nil, upsert.BadValue(text, "is not a valid %s", f.declared)
		}
		dst = strconv.AppendInt(dst[:start], n, 10)
		valid = true
	case f.kind == columnar.String:
		// The modifier of varchar(n) and char(n) is n + 4.
		if limit := f.modifier - 4; limit > 0 && len(text) > limit && utf8.RuneCount(text) > limit {
			return nil, upsert.BadValue(text, "is too long for %s", f.declared)
		}
		enum := f.base == "text" && f.declared != "text"
		valid = !enum && utf8.Valid(text)
	case f.kind == columnar.JSON:
		// The server refuses some escapes that are valid JSON, such as \u0000.
		valid = !bytes.Contains(text, []byte(`\u`)) && json.Valid(text)
	case f.kind == columnar.Decimal && f.modifier >= 0:
		if t := f.sourceType(columnar.Type{}); t.Kind != 0 {
			_, err := columnar.ParseDecimal(text, t.Precision, t.Scale)
			valid = err == nil
		}
	default:
		_, valid = f.appendBinary(dst, text)
	}

	// A domain may have constraints that only the server knows.
	if !valid || f.domain {
		return dst, upsert.ErrUnchecked
	}
	return dst, nil
}

// verify has the server parse values of a column, and returns a *format.DataError if any is
// invalid.
func (s store) verify(ctx context.Context, c column, values [][]byte) error {
	// Unlike a cast, json_to_record does not truncate a value that is too long.
	sql := "SELECT count(v) FROM unnest($1::text[]) t, json_to_record(json_build_object('v', t)) r(v " + c.declared + ")"
	if kinds[c.base] == columnar.JSON {
		sql = "SELECT count(t::" + c.declared + ") FROM unnest($1::text[]) t"
	}

	texts := verbatimArray(columnar.String, values, func(value []byte) []byte { return value })
	_, err := s.ask(ctx, statement{sql: standardInput}, statement{sql, []array{texts}})
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && isRejection(e) {
		rejected := &format.DataError{Offset: format.Unplaced, Reason: advice.Textf("%s: %s", rejectedByServer, printable(e.Message))}
		rejected.Summary = rejectedByServer
		if e.Routine == "enum_in" && len(values) == 1 {
			rejected.Value = string(values[0])
			rejected.Advice = advice.Plain(s.addLabels(ctx, c, string(values[0])))
		}
		return rejected
	}
	return err
}

// addLabels returns advice with the statements that would add a value's missing labels to the
// column's enum, or "" if there are none. It changes nothing.
func (s store) addLabels(ctx context.Context, c column, value string) string {
	labels := "ARRAY[arg2::text]"
	if c.array {
		labels = "arg2::text[]"
	}

	statements, err := s.list(ctx, `SELECT DISTINCT format('ALTER TYPE %s.%I ADD VALUE %L;', e.typnamespace::regnamespace, e.typname, label)
		FROM pg_type t JOIN pg_type e ON e.oid IN (t.oid, t.typelem, t.typbasetype) AND e.typtype = 'e', unnest(`+labels+`) label
		WHERE t.oid = arg1::regtype AND octet_length(label) < 64 AND label !~ '[[:cntrl:]]'
			AND NOT EXISTS (SELECT FROM pg_enum WHERE enumtypid = e.oid AND enumlabel = label)`, c.declared, value)
	if err != nil || len(statements) == 0 { // the rejection is reported in any case
		return ""
	}
	return "have the type's owner run: " + strings.Join(statements, " ")
}
