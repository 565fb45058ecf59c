package mysql

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Constraints implements features.ConstraintFinder. It misses the foreign keys of tables that the user
// cannot see.
func (t tables) Constraints(ctx context.Context, at stage.Place) (features.Constraints, error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return features.Constraints{}, err
	}
	defer s.Close()

	parentsQuery := catalogQuery{view: "key_column_usage", output: "constraint_name", rest: "AND referenced_table_name IS NOT NULL"}
	rows, err := s.readCatalog(ctx, uniqueQuery, parentsQuery)
	parts, err := dbconn.Collect[uniquePart](rows[uniqueQuery], err)
	if err != nil {
		return features.Constraints{}, s.ExplainBusy(err)
	}

	children, err := s.referencesTo(ctx, s.database, s.catalogName())
	if err != nil {
		return features.Constraints{}, s.ExplainBusy(err)
	}

	return features.Constraints{
		ForeignKey: len(children) > 0 || !rows[parentsQuery].Empty(),
		Unique:     !s.KeySatisfies(wholeColumns(parts)),
	}, nil
}

// wholeColumns returns the columns of each index. A prefix of a column has the name "".
func wholeColumns(parts []uniquePart) map[string][]string {
	indexes := map[string][]string{}
	for _, part := range parts {
		if part.SubPart != "" {
			part.ColumnName = ""
		}
		indexes[part.IndexName] = append(indexes[part.IndexName], part.ColumnName)
	}
	return indexes
}

// ScanKeys implements stage.Mirror.
func (m mirrorSink) ScanKeys(ctx context.Context, scan stage.KeyScan, visit func([][]byte) error) ([]byte, error) {
	s := m.store
	all, err := s.columns(ctx)
	if err != nil {
		return nil, s.ExplainBusy(err)
	}
	if all == nil {
		return nil, s.checkHidden(ctx)
	}

	key, err := upsert.MatchQuery(s.name, all, func(c *column) string { return c.name }, scan.Key, (*column).returnsKey)
	if err != nil {
		return nil, err
	}

	pager, err := newKeyPager(ctx, s, key)
	if err != nil {
		return nil, err
	}
	return upsert.ScanKeys(ctx, pager, scan, func(values [][]byte) error {
		if err := spellBooleans(scan.Key, values); err != nil {
			return err
		}
		return visit(values)
	})
}

// spellBooleans replaces the numbers that stand for a source's booleans.
func spellBooleans(key []stage.QueryColumn, values [][]byte) error {
	for i, c := range key {
		if c.Kind != columnar.Bool {
			continue
		}

		truth, err := strconv.ParseBool(string(values[i]))
		if err != nil {
			return upsert.Unsearchable(fmt.Errorf("the key column %s has a value that is not a boolean", c.Name))
		}
		values[i] = strconv.AppendBool(nil, truth)
	}
	return nil
}

// returnsKey extends returns to the columns that are created for types which MySQL or columnar lacks.
func (c *column) returnsKey(source stage.QueryColumn) bool {
	switch {
	case c.generated:
		return false
	case source.Kind == columnar.UUID:
		return c.kind == columnar.String || c.kind == columnar.UUID
	case source.Kind == columnar.Bool:
		return c.base == "tinyint"
	case source.Kind == columnar.String && c.kind == columnar.Decimal:
		return c.precision > columnar.MaxPrecision
	}
	return c.returns(source)
}

// sortsAsItCompares reports whether the rows that follow a value in an index are those that are
// greater than its text. Labels sort by their numbers, floats are rounded, and a local time can
// stand for two instants.
func (c *column) sortsAsItCompares() bool {
	isLocalTime := c.base == "timestamp" && c.zone != nil
	return c.labels == nil && !c.isFloat() && !isLocalTime
}

// keyPager implements upsert.KeyPager with a unique index.
type keyPager struct {
	store *store
	key   []*column // in the scan's order
	index string
	order []int // the position in key of each of the index's columns
}

// newKeyPager finds an ascending unique index that has exactly the key's columns, and no NULLs.
func newKeyPager(ctx context.Context, s *store, key []*column) (*keyPager, error) {
	var names []string
	for _, c := range key {
		if !c.sortsAsItCompares() {
			return nil, upsert.Unsearchable(fmt.Errorf("the key column %s of %s has the type %s, which cannot be read in ranges", c.name, s.name, c.base))
		}
		names = append(names, c.name)
	}

	// An unsuitable part of an index gets no name.
	parts, err := dbconn.Collect[uniquePart](s.queryCatalog(ctx, catalogQuery{
		view:   "statistics",
		output: "index_name, if(`collation` = 'A' AND nullable = '', column_name, '') AS column_name, sub_part",
		rest:   "AND non_unique = 0 AND index_type = 'BTREE' ORDER BY seq_in_index",
	}))
	if err != nil {
		return nil, s.ExplainBusy(err)
	}

	indexes := wholeColumns(parts)
	for _, index := range slices.Sorted(maps.Keys(indexes)) {
		if order := upsert.KeyOrder(indexes[index], names); order != nil {
			return &keyPager{store: s, key: key, index: index, order: order}, nil
		}
	}
	return nil, upsert.NoKeyIndex(s.name, names)
}

// Order implements upsert.KeyPager.
func (p *keyPager) Order() string {
	return upsert.Join(p.order, ", ", func(_, i int) string {
		c := p.key[i]
		return fmt.Sprintf("%d %s %s %s", i, quoteName(c.name), c.declared, c.collation)
	})
}

// ReadPage implements upsert.KeyPager.
func (p *keyPager) ReadPage(ctx context.Context, after [][]byte, limit int, visit func([][]byte) error) error {
	condition, args := p.follows(after)
	sorted := upsert.Join(p.order, ", ", func(_, i int) string { return quoteName(p.key[i].name) })
	query := fmt.Sprintf("SELECT %s FROM %s FORCE INDEX (%s) WHERE %s ORDER BY %s LIMIT %d",
		outputList(p.key), p.store.name, quoteName(p.index), condition, sorted, limit)

	return p.store.runSearch(ctx, query, args, visit)
}

// follows returns the condition that a row comes after a key, which may be nil. It has the form
// a > ? OR a = ? AND b > ?, because (a, b) > (?, ?) would read the index from its start.
func (p *keyPager) follows(key [][]byte) (condition string, args []any) {
	if key == nil {
		return "true", nil
	}

	var alternatives []string
	var equalities string
	var leading []any
	for _, i := range p.order {
		c := p.key[i]
		alternatives = append(alternatives, equalities+quoteName(c.name)+" > "+c.operand())
		equalities += quoteName(c.name) + " = " + c.operand() + " AND "

		leading = append(leading, c.argument(key[i]))
		args = append(args, leading...)
	}
	return strings.Join(alternatives, " OR "), args
}
