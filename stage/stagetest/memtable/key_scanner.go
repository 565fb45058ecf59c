package memtable

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Constraints implements features.ConstraintFinder. A table's only unique constraint is its primary key.
func (c *client) Constraints(ctx context.Context, at stage.Place) (features.Constraints, error) {
	s, err := c.storeAt(at)
	if err != nil {
		return features.Constraints{}, err
	}

	name := s.name
	now, err := c.read(ctx, "describe", name)
	if err != nil || now.tables[name] == nil {
		return features.Constraints{}, err
	}

	key := now.tables[name].Key
	involvesTable := func(fk upsert.ForeignKey) bool { return fk.Child == name || fk.Parent == name }
	return features.Constraints{
		ForeignKey: slices.ContainsFunc(now.foreignKeys(), involvesTable),
		Unique:     len(key) > 0 && !s.KeySatisfies(map[string][]string{"primary": key}),
	}, nil
}

// ScanKeys implements stage.Mirror.
func (m mirrorSink) ScanKeys(ctx context.Context, scan stage.KeyScan, visit func([][]byte) error) ([]byte, error) {
	name := m.store.name
	now, err := m.store.read(ctx, "scan keys", name)
	if err != nil || now.tables[name] == nil {
		return nil, err
	}

	t := now.tables[name]
	returns := func(c columnar.Column, wanted stage.QueryColumn) bool { return wanted.IsStoredAs(c.Type.Kind) }
	key, err := upsert.MatchQuery(name, t.Columns, func(c columnar.Column) string { return c.Name }, scan.Key, returns)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, c := range key {
		names = append(names, c.Name)
	}
	if upsert.KeyOrder(t.Key, names) == nil {
		return nil, upsert.NoKeyIndex(name, names)
	}

	return upsert.ScanKeys(ctx, keyPager{key: key, rows: t.Rows}, scan, visit)
}

// keyPager implements upsert.KeyPager. It sorts all keys as text, so 10 comes before 9.
type keyPager struct {
	key  []columnar.Column
	rows []Row
}

func (p keyPager) Order() string {
	return upsert.Join(p.key, ", ", func(_ int, c columnar.Column) string { return c.Name + " " + c.Type.String() })
}

func (p keyPager) ReadPage(_ context.Context, after [][]byte, limit int, visit func([][]byte) error) error {
	compare := func(a, b [][]byte) int { return slices.CompareFunc(a, b, bytes.Compare) }

	var keys [][][]byte
	for _, row := range p.rows {
		if key := p.keyOf(row); compare(key, after) > 0 {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, compare)

	for _, key := range keys[:min(limit, len(keys))] {
		if err := visit(key); err != nil {
			return err
		}
	}
	return nil
}

func (p keyPager) keyOf(row Row) (key [][]byte) {
	for _, c := range p.key {
		value := row[c.Name]
		if c.Type.Kind == columnar.TimestampTZ {
			value = strings.TrimSuffix(value, "Z")
		}
		key = append(key, []byte(value))
	}
	return key
}
