package mysql

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
)

// findIndexes sets each column's indexWidth: the number of columns in the widest index that
// includes its whole value. The primary key does not count, nor do indexes copied from the source.
func (s *store) findIndexes(ctx context.Context, columns []*column) error {
	type indexPart struct {
		IndexName   string
		WholeColumn string // "" for a prefix or an expression
	}
	parts, err := dbconn.Collect[indexPart](s.queryCatalog(ctx, catalogQuery{
		view:   "statistics",
		output: "index_name, IF(sub_part IS NULL, column_name, '') AS whole_column",
		rest:   "AND index_type = 'BTREE' AND index_name <> 'PRIMARY' AND index_name NOT LIKE '" + tabledef.IndexPrefix + "%'",
	}))

	widths := map[string]int{}
	for _, part := range parts {
		widths[part.IndexName]++
	}

	for _, part := range parts {
		if at := slices.IndexFunc(columns, func(c *column) bool { return c.name == part.WholeColumn }); at >= 0 {
			columns[at].indexWidth = max(columns[at].indexWidth, widths[part.IndexName])
		}
	}
	return dbconn.Refuse(err)
}

// wantedType returns the type that the existing column own should have for the source column c,
// given the names of the key columns. That is normally the type of a new column. But a string from
// another kind of server would be a LONGTEXT, which no index or foreign key can include, so an
// indexed string gets the type of a key column.
func (s *store) wantedType(own *column, c columnar.Column, key []string) nativeType {
	isString := c.Type.Kind == columnar.String || c.Type.Kind == columnar.Binary
	isIndexedString := isString && own.indexWidth != 0
	if !isIndexedString || s.nativeType(c.Native).base != "" || slices.Contains(key, c.Name) {
		return s.columnType(c, key)
	}

	// A column that is already longer than a key column keeps its length.
	wanted := parseType(s.keyType(c.Type, own.indexWidth))
	if own.base == wanted.base && own.length > wanted.size() {
		return own.declaredType()
	}
	return wanted
}
