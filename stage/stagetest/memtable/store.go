package memtable

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// mirrorSink is a table that receives captured changes.
type mirrorSink struct {
	*upsert.Mirror
	sqlsink.Status
	store *store
}

var _ features.JointMirror = mirrorSink{}

func (s mirrorSink) Stamp(ctx context.Context, _ []columnar.Column) (origin.Stamp, error) {
	now, err := s.store.read(ctx, "describe", s.store.name)
	if err != nil {
		return origin.Stamp{}, err
	}
	t := now.tables[s.store.name]
	if t == nil {
		return origin.Stamp{}, nil
	}
	return origin.Stamp{Table: strconv.Itoa(t.id), Columns: maps.Clone(t.columnIDs)}, nil
}

// store is one table of a client.
type store struct {
	*client
	settings
	at     stage.Place
	name   string
	absent bool // when it was opened
}

var _ interface {
	upsert.MirrorStore
	upsert.Counter
} = (*store)(nil)

func (s *store) Close() error { return nil }

func (s *store) Get(ctx context.Context, name string) ([]byte, error) {
	now, err := s.read(ctx, "get "+name, s.name)
	if err != nil {
		return nil, err
	}
	return slices.Clone(now.records[record{s.name, name}]), nil
}

func (s *store) List(ctx context.Context, prefix string) (names []string, _ error) {
	now, err := s.read(ctx, "list "+prefix, s.name)
	if err != nil {
		return nil, err
	}
	for r := range now.records {
		if r.table == s.name && strings.HasPrefix(r.name, prefix) {
			names = append(names, r.name)
		}
	}
	return names, nil
}

func (s *store) Swap(ctx context.Context, swap upsert.Swap) error {
	x := s.begin()
	defer x.rollback()
	return s.call(ctx, Call{Name: "swap " + swap.Name, Table: s.name, Modifies: true}, func() error {
		if err := x.swap(ctx, s.name, swap); err != nil {
			return err
		}
		return x.apply()
	})
}

func (s *store) HasRows(ctx context.Context) (bool, error) {
	rows, err := s.Count(ctx)
	return rows > 0, err
}

func (s *store) Count(ctx context.Context) (int64, error) {
	now, err := s.read(ctx, "count", s.name)
	if err != nil || now.tables[s.name] == nil {
		return 0, err
	}
	return int64(len(now.tables[s.name].Rows)), nil
}

func (s *store) BeginShared(context.Context, bool) (upsert.SharedTx, error) { return s.begin(), nil }

func (s *store) IsBusy(err error) bool { return errors.Is(err, errLocked) }

func (s *store) Referrers(ctx context.Context) (table string, referrers []string, _ error) {
	now, err := s.read(ctx, "describe", s.name)
	if err != nil {
		return "", nil, err
	}
	for _, fk := range now.foreignKeys() {
		if fk.Parent == s.name {
			referrers = append(referrers, fk.Child)
		}
	}
	return s.name, referrers, nil
}

// load returns the table as it is committed.
func (s *store) load(ctx context.Context, call string) (*table, error) {
	now, err := s.read(ctx, call, s.name)
	if err != nil {
		return nil, err
	}
	if now.tables[s.name] == nil {
		return nil, missing(s.name)
	}
	return now.tables[s.name], nil
}

func (s *store) createTable(ctx context.Context, columns []columnar.Column) error {
	definition := Table{Key: s.CreatedKey(), Created: true}
	for _, c := range columns {
		notNull := s.IsRequired(c)
		definition.Columns = append(definition.Columns, columnar.Column{Name: c.Name, Type: c.Type, Required: notNull})
	}
	return s.call(ctx, Call{Name: "create", Table: s.name, Modifies: true}, func() error {
		return s.db.update(func(now *state) error {
			if now.tables[s.name] != nil {
				return nil
			}
			return now.create(s.name, definition)
		})
	})
}

func (s *store) Layout(ctx context.Context, source upsert.Source, create bool) (upsert.Layout, error) {
	t, err := s.load(ctx, "describe")
	if create && errors.Is(err, stage.ErrRefused) {
		if err := s.createTable(ctx, source.Columns); err != nil {
			return upsert.Layout{}, err
		}
		t, err = s.load(ctx, "describe")
	}
	if err != nil {
		return upsert.Layout{}, err
	}
	columns, err := s.match(t, source.Columns)
	if err != nil {
		return upsert.Layout{}, err
	}
	var fields []upsert.Field
	for _, c := range columns {
		fields = append(fields, upsert.Field{Name: c.Name, NotNull: c.Required, Encode: encoder(c.Type)})
	}
	layout := source.Layout(fields)
	var key []string
	for _, f := range layout.Key {
		key = append(key, f.Name)
	}
	return layout, s.checkKey(t, key)
}

func (s *store) match(t *table, source []columnar.Column) ([]columnar.Column, error) {
	return upsert.Match(s.name, t.Columns, func(c columnar.Column) string { return c.Name }, source)
}

// checkKey refuses to upsert by other columns than the table's primary key.
func (s *store) checkKey(t *table, key []string) error {
	if len(key) == 0 || slices.Equal(slices.Sorted(slices.Values(key)), slices.Sorted(slices.Values(t.Key))) {
		return nil
	}
	return stage.Refuse(fmt.Errorf("table %s has no primary key on (%s)", s.name, strings.Join(key, ", ")))
}

// encoder returns the upsert.Field.Encode of a column.
func encoder(t columnar.Type) func([]byte, *columnar.Batch, *columnar.Cursor) ([]byte, error) {
	return func(dst []byte, b *columnar.Batch, c *columnar.Cursor) ([]byte, error) {
		text, err := upsert.AppendText(nil, b, c)
		if err != nil {
			return dst, err
		}
		stored, err := canonical(t, text)
		if err != nil {
			return dst, upsert.BadValue(text, "does not suit the type %s", t)
		}
		return append(dst, stored...), nil
	}
}

func (s *store) Table(ctx context.Context, columns upsert.Columns) (upsert.Table, error) {
	now, err := s.read(ctx, "describe", s.name)
	if err != nil {
		return nil, err
	}
	t := now.tables[s.name]
	if t == nil {
		return nil, missing(s.name)
	}
	if _, err := s.match(t, columns.All()); err != nil {
		return nil, err
	}
	traits := upsert.TraitsOf(s.name, columns.Values, nil, now.foreignKeys())
	traits.Keyed = len(columns.Key) > 0
	return &openTable{store: s, columns: columns, traits: traits}, s.checkKey(t, columns.Key)
}
