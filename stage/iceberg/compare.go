//go:build !slim

package iceberg

import (
	"context"
	"fmt"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// CompareTable implements stage.TableComparer for the current snapshot.
func (s *sink) CompareTable(ctx context.Context, schema *columnar.Schema, ignored []string) (stage.Comparison, error) {
	t, err := s.reload(ctx)
	if err != nil {
		return nil, err
	}
	return upsert.CompareScanned(ctx, scannedTable{t}, upsert.Settings{PrimaryKey: s.primaryKey, Changes: s.changes}, schema, ignored)
}

// scannedTable implements upsert.ScannedTable.
type scannedTable struct{ table *table.Table }

func (t scannedTable) Column(name string) (columnar.Column, error) {
	f, found := findField(t.table.Schema().Fields(), name)
	if !found {
		return columnar.Column{}, stage.Refuse(fmt.Errorf("the table has no column %q", name))
	}
	return columnOf(f)
}

func (t scannedTable) Scan(ctx context.Context, columns []columnar.Column, visit func(*columnar.Batch) error) error {
	all := t.table.Schema().Fields()
	fields := make([]iceberg.NestedField, len(columns))
	for i, c := range columns {
		fields[i], _ = findField(all, c.Name) // Column has found it
	}
	return liveRows(ctx, t.table, fields, visit)
}
