package memtable

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// search implements features.Search.
type search struct {
	store   *store
	query   features.Query
	index   string // the names of the columns
	indexed bool
}

func (m mirrorSink) Search(ctx context.Context, q features.Query) (features.Search, error) {
	t, err := m.store.load(ctx, "describe")
	if err != nil {
		return nil, err
	}
	returns := func(c columnar.Column, wanted stage.QueryColumn) bool { return wanted.IsStoredAs(c.Type.Kind) }
	for _, columns := range [][]stage.QueryColumn{q.By, q.Columns} {
		if _, err := upsert.MatchQuery(m.store.name, t.Columns, func(c columnar.Column) string { return c.Name }, columns, returns); err != nil {
			return nil, err
		}
	}
	index := upsert.Join(q.By, ", ", func(_ int, c stage.QueryColumn) string { return c.Name })
	return &search{store: m.store, query: q, index: index, indexed: slices.Contains(t.Indexes, index)}, nil
}

func (s *search) MissingIndex() string {
	if s.indexed {
		return ""
	}
	return "CREATE INDEX ON " + s.store.name + " (" + s.index + ")"
}

func (s *search) AddIndex(ctx context.Context) error {
	db, name := s.store.db, s.store.name
	if db.hasFault(name, RefusesAlter) {
		return upsert.Unsearchable(errors.New("another role owns the table"))
	}
	err := s.store.call(ctx, Call{Name: "create index", Table: name, Modifies: true}, func() error {
		return db.update(func(now *state) error {
			return now.edit(name, func(t *table) error {
				t.Indexes = append(t.Indexes, s.index)
				return nil
			})
		})
	})
	s.indexed = err == nil
	return err
}

func (s *search) Find(ctx context.Context, values [][][]byte, visit func([][]byte) error) error {
	t, err := s.store.load(ctx, "search")
	if err != nil {
		return err
	}
	for _, row := range t.Rows {
		if !s.matches(row, values) {
			continue
		}
		found := make([][]byte, len(s.query.Columns))
		for i, c := range s.query.Columns {
			if value, present := row[c.Name]; present {
				found[i] = []byte(value)
			}
		}
		if err := visit(found); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) matches(row Row, values [][][]byte) bool {
	for i, c := range s.query.By {
		stored, present := row[c.Name]
		mayEqual := func(value []byte) bool {
			looksAlike := strings.EqualFold(stored, string(value)) || !features.IsPlain(stored)
			return stored == string(value) || c.Loose && looksAlike
		}
		if !present || !slices.ContainsFunc(values[i], mayEqual) {
			return false
		}
	}
	return true
}
