package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// schemaIndexes has a keyRow for each column of each index of a database.
const schemaIndexes = `SELECT TABLE_NAME, INDEX_NAME, COLUMN_NAME, SUB_PART, INDEX_TYPE FROM information_schema.STATISTICS
	WHERE TABLE_SCHEMA = ? ORDER BY SEQ_IN_INDEX, INDEX_NAME`

// listIndexes sets the Indexes of a database's tables. An expression is a part without a column.
func (c *catalog) listIndexes(ctx context.Context, schema string, tables map[string]*tableset.Table) error {
	rows, err := dbconn.Collect[keyRow](c.Query(ctx, schemaIndexes, schema))
	if err != nil {
		return err
	}

	for _, row := range rows {
		t := tables[row.TableName]
		if t == nil {
			continue
		}

		at := slices.IndexFunc(t.Indexes, func(index tabledef.Index) bool { return index.Name == row.IndexName })
		if at < 0 {
			at = len(t.Indexes)
			t.Indexes = append(t.Indexes, tabledef.Index{Name: row.IndexName, Method: strings.ToLower(row.IndexType)})
		}

		part := tabledef.IndexPart{Column: row.ColumnName, Prefix: int(dbconn.Integer(row.SubPart))}
		t.Indexes[at].Parts = append(t.Indexes[at].Parts, part)
	}
	return nil
}
