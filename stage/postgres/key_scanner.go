package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Constraints implements features.ConstraintFinder. It includes the constraints of the table's partitions.
func (b tables) Constraints(ctx context.Context, at stage.Place) (features.Constraints, error) {
	c, err := b.newClient(at)
	if err != nil {
		return features.Constraints{}, err
	}
	defer c.close()

	t, err := c.resolve(ctx, c.lookup)
	if err != nil || !t.exists {
		return features.Constraints{}, dbconn.Refuse(err)
	}

	// A foreign key depends on the columns at both its ends, and pg_depend has an index for that.
	const foreignKeys = withTree + `SELECT 1 FROM pg_depend JOIN pg_constraint k ON classid = 'pg_constraint'::regclass AND k.oid = objid
		WHERE refclassid = 'pg_class'::regclass AND refobjid = ANY (ARRAY(TABLE tree)) AND contype = 'f'`

	// A part of an index gets no name if distinct values of a column can conflict in it.
	const indexParts = withTree + `SELECT indexrelid AS index_oid, attname AS column_name
		FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) n LEFT JOIN pg_collation c ON c.oid = indcollation[n]
			LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[n] AND NOT indisexclusion
				AND (attcollation = indcollation[n] OR collisdeterministic)
		WHERE indrelid = ANY (ARRAY(TABLE tree)) AND (indisunique OR indisexclusion)`

	results, err := c.lookupAll(ctx, lookup{foreignKeys, []string{t.name}}, lookup{indexParts, []string{t.name}})
	if err != nil {
		return features.Constraints{}, err
	}

	type part struct{ IndexOID, ColumnName string }
	parts, err := dbconn.Collect[part](results[1], nil)
	indexes := map[string][]string{}
	for _, p := range parts {
		indexes[p.IndexOID] = append(indexes[p.IndexOID], p.ColumnName)
	}

	return features.Constraints{ForeignKey: !results[0].Empty(), Unique: !c.KeySatisfies(indexes)}, err
}

// ScanKeys implements stage.Mirror.
func (m mirrorSink) ScanKeys(ctx context.Context, scan stage.KeyScan, visit func([][]byte) error) ([]byte, error) {
	t := m.table
	all, err := t.columns(ctx, t.lookup)
	if err != nil || len(all) == 0 {
		return nil, err
	}

	returns := func(c column, wanted stage.QueryColumn) bool {
		return t.returns(c, wanted) || wanted.Kind == columnar.String && c.isReadAsString()
	}
	key, err := upsert.MatchQuery(t.name, all, func(c column) string { return c.name }, scan.Key, returns)
	if err != nil {
		return nil, err
	}

	pager, err := newKeyPager(ctx, t, key)
	if err != nil {
		return nil, err
	}
	return upsert.ScanKeys(ctx, pager, scan, visit)
}

// isReadAsString reports whether the column has a type that a PostgreSQL source delivers as a string,
// and whose text depends on no setting.
func (c column) isReadAsString() bool {
	if c.array || c.generated {
		return false
	}
	if c.base == "numeric" {
		return c.sourceType(columnar.Type{}).Kind != columnar.Decimal
	}
	return slices.Contains([]string{"inet", "cidr", "macaddr", "macaddr8"}, c.base) || c.unmodified == "citext" || c.unmodified == "ltree"
}

// keyPager implements upsert.KeyPager with a unique index.
type keyPager struct {
	table    *sink
	key      []column // in the scan's order
	indexOID string
	sorted   string // the index's columns with their collations
	boundary string // the parameter that each of them is compared with
}

// newKeyPager finds a unique index that has exactly the key's columns, no NULLs, and the order in
// which the server compares rows.
func newKeyPager(ctx context.Context, t *sink, key []column) (*keyPager, error) {
	// An unsuitable part of an index gets no name.
	type part struct{ IndexOID, ColumnName, CollateClause string }
	parts, err := dbconn.Collect[part](t.lookup(ctx, `SELECT indexrelid AS index_oid, attname AS column_name,
			' COLLATE ' || collnamespace::regnamespace || '.' || quote_ident(collname) AS collate_clause
		FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) n JOIN pg_opclass o ON o.oid = indclass[n]
			LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[n] AND attnotnull AND opcdefault AND indoption[n] = 0
			LEFT JOIN pg_collation c ON c.oid = indcollation[n]
		WHERE indrelid = to_regclass(arg1) AND indisunique AND NOT indisexclusion AND indisvalid AND indpred IS NULL
		ORDER BY indexrelid, n`, t.name))
	if err != nil {
		return nil, err
	}

	var names []string
	for _, c := range key {
		names = append(names, c.name)
	}

	for _, index := range groupBy(parts, func(p part) string { return p.IndexOID }) {
		var columns, sorted []string
		for _, p := range index.items {
			columns = append(columns, p.ColumnName)
			sorted = append(sorted, "t."+dbconn.QuotePostgres(p.ColumnName)+p.CollateClause)
		}

		if order := upsert.KeyOrder(columns, names); order != nil {
			return &keyPager{
				table:    t,
				key:      key,
				indexOID: index.items[0].IndexOID,
				sorted:   strings.Join(sorted, ", "),
				boundary: upsert.Join(order, ", ", func(_, i int) string { return key[i].keyInput(i + 1) }),
			}, nil
		}
	}
	return nil, upsert.NoKeyIndex(t.name, names)
}

// Order implements upsert.KeyPager. An index gets a new OID when one of its columns gets a new type.
func (p *keyPager) Order() string { return p.indexOID + " " + p.sorted + " " + p.boundary }

// ReadPage implements upsert.KeyPager.
func (p *keyPager) ReadPage(ctx context.Context, after [][]byte, limit int, visit func([][]byte) error) error {
	outputs := upsert.Join(p.key, ", ", func(_ int, c column) string { return c.keyOutput() })
	sql := "SELECT " + outputs + " FROM " + p.table.name + " t"
	if after != nil {
		sql += " WHERE (" + p.sorted + ") > (" + p.boundary + ")"
	}
	sql += fmt.Sprintf(" ORDER BY %s LIMIT %d", p.sorted, limit)

	return p.table.runSearch(ctx, sql, after, nil, visit)
}

// keyOutput is searchOutput, except that it avoids the casts to text that differ from what a source
// reads: they trim a char(n), and add a netmask to an inet.
func (c column) keyOutput() string {
	if c.base == "bpchar" || c.base == "inet" {
		return "concat(" + dbconn.QuotePostgres(c.name) + ")"
	}
	return c.searchOutput()
}

// keyInput returns the expression that turns a parameter with a result of keyOutput into its value.
func (c column) keyInput(parameter int) string {
	switch kinds[c.base] {
	case columnar.Binary:
		return fmt.Sprintf("$%d::bytea", parameter)
	case columnar.TimestampTZ:
		return fmt.Sprintf("($%d::text::timestamp AT TIME ZONE 'UTC')", parameter)
	}
	return fmt.Sprintf("$%d::text::%s", parameter, c.unmodified)
}
