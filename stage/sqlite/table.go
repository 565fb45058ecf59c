package sqlite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// table implements upsert.Referenced. It reads and writes the columns that a run uses.
type table struct {
	*store
	definition  definition
	key, values []*column
	all         []*column // key and values
	omitted     []string  // the columns that a new row needs, and the run does not write
	traits      upsert.Traits

	hasKey string // the condition that finds a row by its key
}

// Layout implements upsert.Store.
func (s *store) Layout(ctx context.Context, source upsert.Source, create bool) (l upsert.Layout, err error) {
	d, err := s.describe(ctx)
	if err == nil && d.columns == nil && create {
		d, err = s.createTable(ctx, source.Columns)
	}
	if err != nil {
		return l, err
	}
	matched, err := s.match(d, source.Columns)
	if err != nil {
		return l, err
	}

	fields := make([]upsert.Field, len(matched))
	for i, c := range matched {
		if !c.generated {
			fields[i] = upsert.Field{Name: c.name, NotNull: c.notNull, Encode: c.encode}
		}
	}
	l = source.Layout(fields)

	var names upsert.Columns
	for _, f := range l.Key {
		names.Key = append(names.Key, f.Name)
	}
	for _, f := range l.Values {
		names.Values = append(names.Values, f.Name)
	}
	t, err := s.newTable(ctx, d, names)
	if err != nil {
		return l, err
	}

	for i, c := range t.key {
		if err := t.checkSpelling(ctx, c, source.Columns[source.Key[i]].Type.Kind); err != nil {
			return l, err
		}
	}

	if len(t.key) == 0 && len(t.omitted) > 0 { // an upsert needs those columns only for a new key
		l.Check = func(upsert.Op) error { return errors.New(upsert.Omitted(t.omitted[0])) }
	}
	if _, err = s.selection(d); err == nil {
		err = sqlsink.CheckReplace(ctx, s)
	}
	return l, err
}

// checkSpelling refuses a key column whose stored values an upsert would not find, although they mean the
// same as the source's. It reads the whole key only if the column has a type of time, or none.
func (t *table) checkSpelling(ctx context.Context, c *column, from columnar.Kind) error {
	usual := map[columnar.Kind]string{
		columnar.Date: "date(%[1]s)", columnar.Time: "time(%[1]s)", columnar.Timestamp: "datetime(%[1]s)", columnar.TimestampTZ: "datetime(%[1]s) || '+00:00'",
	}
	condition := "typeof(%[1]s) = 'text' AND %[1]s IS NOT " + usual[c.kind]
	remedy := "rewrite them, as with datetime(), or make the column TEXT"
	switch {
	case c.declared == "" && from.Spans():
		condition, remedy = "typeof(%[1]s) IN ('integer', 'real')", "give the column a type, or declare the source's as a number"
	case c.declared == "":
		condition, remedy = "typeof(%[1]s) = 'text'", "give the column a type, or declare the source's as a string"
	case c.kind.Temporal():
		from = columnar.String
	default:
		return nil
	}

	return t.read(ctx, func(x *session) error {
		return x.query(ctx, fmt.Sprintf("SELECT +%[1]s FROM %[2]s WHERE "+condition, quote(c.name), t.name), nil, func(row []any) error {
			written, err := c.canonical(nil, appendValue(nil, row[0]), from)
			if err != nil || bytes.Equal(written, c.stored(row[0])) {
				return nil
			}
			return stage.Refuse(fmt.Errorf("the key column %q of %s stores values in another form than an upsert writes, so their rows would be doubled; %s", c.name, t.name, remedy))
		})
	})
}

func (s *store) createTable(ctx context.Context, source []columnar.Column) (d definition, err error) {
	d.key = s.CreatedKey()
	for _, from := range source {
		c := newColumn(from.Name, declare(from.Type, from.Inferred))
		c.notNull = s.IsRequired(from) || slices.Contains(d.key, c.name)
		c.inferred = from.Inferred
		d.columns = append(d.columns, c)
	}

	err = s.write(ctx, "", func(x *session) error {
		if _, err := x.exec(ctx, "CREATE TABLE IF NOT EXISTS "+s.name+d.body()); err != nil {
			return fmt.Errorf("create table %s: %w", s.name, err)
		}
		d, err = s.describeIn(ctx, x)
		return err
	})
	return d, err
}

// Table implements upsert.Store.
func (s *store) Table(ctx context.Context, names upsert.Columns) (upsert.Table, error) {
	d, err := s.describe(ctx)
	if err != nil {
		return nil, err
	}
	return s.newTable(ctx, d, names)
}

func (s *store) newTable(ctx context.Context, d definition, names upsert.Columns) (*table, error) {
	all, err := s.match(d, names.All())
	if err != nil {
		return nil, err
	}
	t := &table{store: s, definition: d, all: all, key: all[:len(names.Key)], values: all[len(names.Key):]}
	for _, c := range d.columns {
		if c.notNull && !c.hasDefault && !c.generated && !slices.Contains(all, c) {
			t.omitted = append(t.omitted, c.name)
		}
	}
	if err := t.findIndex(); err != nil {
		return nil, err
	}

	var written, respelled []string
	var collation string
	for _, c := range all {
		written = append(written, fold(quote(c.name)))
		if c.folds() {
			respelled, collation = append(respelled, fold(quote(c.name))), c.collation
		}
	}
	keys, err := s.foreignKeys(ctx)
	if err != nil {
		return nil, err
	}

	if len(t.key) > 0 {
		t.traits = upsert.TraitsOf(fold(s.name), written[len(t.key):], respelled, keys)
		t.traits.Keyed, t.traits.Columns, t.traits.Collation = true, written, collation
	}
	t.traits.SelfReferences = upsert.SelfReferencesOf(fold(s.name), written, keys)
	t.traits.Version, err = s.Version(names)
	if err == nil && t.traits.Version > 0 && t.version().isText && t.version().kind == columnar.Decimal {
		err = stage.Refuse(fmt.Errorf("the version column %q is %s, which sorts as text; declare it as int64", t.version().name, t.version().declared))
	}
	return t, err
}

// findIndex requires a unique index on exactly the key, if there is one, and notes how that compares its values.
func (t *table) findIndex() error {
	if len(t.key) == 0 {
		return nil
	}

	isOther := func(part indexPart) bool { return !slices.Contains(t.key, t.definition.column(part.column)) }
	for _, index := range t.definition.unique {
		if len(index) != len(t.key) || slices.ContainsFunc(index, isOther) {
			continue
		}

		for _, part := range index {
			t.definition.column(part.column).collation = part.collation
		}
		t.hasKey = t.keyCondition("")
		return nil
	}
	return stage.Refuse(fmt.Errorf("table %s has no unique index on exactly (%s); add one, or correct --primary-key", t.name, list(t.key, "")))
}

func (t *table) keyCondition(alias string) string {
	return upsert.Join(t.key, " AND ", func(_ int, c *column) string { return alias + c.collated() + " = ?" })
}

func (c *column) collated() string { return quote(c.name) + " COLLATE " + quote(c.collation) }

// folds reports whether a key column treats some different texts as equal.
func (c *column) folds() bool { return c.isText && c.collation != "" && c.collation != "BINARY" }

// list joins the names of columns, each after a prefix. A unary plus keeps the driver from parsing times.
func list(columns []*column, prefix string) string {
	return upsert.Join(columns, ", ", func(_ int, c *column) string { return prefix + quote(c.name) })
}

// arguments appends the parameters for the fields of a tuple.
func arguments(args []any, columns []*column, tuple upsert.Tuple) []any {
	for i, value := range tuple.All() {
		args = append(args, columns[i].argument(value))
	}
	return args
}

// storedKey encodes the key with which a row begins.
func (t *table) storedKey(row []any) (key upsert.Tuple) {
	for i, c := range t.key {
		key = key.Append(c.stored(row[i]))
	}
	return key
}

func (t *table) version() *column      { return t.values[t.traits.Version-1] }
func (t *table) Traits() upsert.Traits { return t.traits }
func (t *table) ExactKeys() bool       { return t.traits.Collation == "" }

func (t *table) Apply(ctx context.Context, b upsert.Batch) error { return upsert.Apply(ctx, t, b) }

func (t *table) DirectKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	return t.ReferringKeys(ctx)
}

func (t *table) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	query := "SELECT " + list(t.all, "+") + " FROM " + t.name + " WHERE " + t.hasKey
	return t.read(ctx, func(x *session) (err error) {
		for i := 0; i < len(ops) && err == nil; i++ {
			err = x.query(ctx, query, arguments(nil, t.key, ops[i].Key), func(row []any) error {
				same := true
				for j, value := range ops[i].Values.All() {
					stored := t.values[j].stored(row[len(t.key)+j])
					same = same && bytes.Equal(stored, value) && (stored == nil) == (value == nil)
				}
				found(i, t.storedKey(row), same)
				return nil
			})
		}
		return err
	})
}

// Scan reads the keys in pages, because a visit may write, which an open read would block.
func (t *table) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	const pageRows = 8192
	order := upsert.Join(t.key, ", ", func(_ int, c *column) string { return c.collated() })
	where := upsert.Join(t.key, " AND ", func(_ int, c *column) string { return quote(c.name) + " IS NOT NULL" })

	for last := []any(nil); ; {
		query := "SELECT " + list(t.key, "+") + " FROM " + t.name + " WHERE " + where
		if last != nil {
			query += " AND (" + order + ") > " + placeholders(len(t.key))
		}

		var page []upsert.Tuple
		err := t.read(ctx, func(x *session) error {
			return x.query(ctx, fmt.Sprint(query, " ORDER BY ", order, " LIMIT ", pageRows), last, func(row []any) error {
				page, last = append(page, t.storedKey(row)), slices.Clone(row)
				return nil
			})
		})
		for i := 0; i < len(page) && err == nil; i++ {
			err = visit(page[i])
		}
		if err != nil || len(page) < pageRows {
			return err
		}
	}
}

func placeholders(n int) string { return "(?" + strings.Repeat(", ?", n-1) + ")" }

func (t *table) ScanReferences(ctx context.Context, chain upsert.Chain, visit func(child, parent upsert.Tuple) error) error {
	return t.read(ctx, func(x *session) error {
		return x.query(ctx, "SELECT "+list(t.key, "+c.")+", "+list(t.key, "+t.")+chain.From(), nil, func(row []any) error {
			return visit(t.storedKey(row), t.storedKey(row[len(t.key):]))
		})
	})
}

func (t *table) FindDependents(ctx context.Context, tx upsert.Tx, q upsert.Dependents, visit func(upsert.Tuple) error) (err error) {
	output, limit := "1", " LIMIT 1"
	if q.Child != nil { // which is this table
		output, limit = list(t.key, "+c."), ""
	}
	query := "SELECT " + output + q.Chain.From() + " WHERE " + t.keyCondition("t.")
	changing := slices.Index(t.traits.Columns, q.Changing)
	if changing >= 0 {
		query += " AND t." + q.Changing + " IS NOT ?"
	}

	for i := 0; i < len(q.Ops) && err == nil; i++ {
		args := arguments(nil, t.key, q.Ops[i].Key)
		if changing >= 0 {
			args = append(args, t.all[changing].argument(slices.Concat(q.Ops[i].Key, q.Ops[i].Values).Field(changing)))
		}
		err = tx.(transaction).query(ctx, query+limit, args, func(row []any) error {
			if q.Child == nil {
				return visit(nil)
			}
			return visit(t.storedKey(row))
		})
	}
	return err
}
