package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// listIndexes sets the Indexes of tables. A partitioned table also gets those of its partitions,
// since its destination has all their rows.
func (c *catalog) listIndexes(ctx context.Context, tables []tableset.Table) error {
	var oids []string
	exporters := map[string]*tableset.Table{}
	for i, t := range tables {
		for _, store := range c.listed[t.Name].stores {
			oids = append(oids, store.oid)
			exporters[store.oid] = &tables[i]
		}
	}

	type indexRow struct{ TableOID, Description string }
	const query = dbconn.PostgresIndexes + " AND indrelid = ANY ($1::oid[]) ORDER BY indexrelid"
	rows, err := dbconn.Collect[indexRow](c.Query(ctx, query, arrayOf(oids)))
	if err != nil {
		return err
	}

	for _, row := range rows {
		t := exporters[row.TableOID]
		var index tabledef.Index
		if err := json.Unmarshal([]byte(row.Description), &index); err != nil {
			return fmt.Errorf("read an index of %s: %w", t.Ref, err)
		}
		t.Indexes = append(t.Indexes, index)
	}
	return nil
}
