package memtable

import (
	"context"
	"fmt"
	"maps"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// FindViews implements features.ViewFinder.
func (c *client) FindViews(ctx context.Context, at stage.Place) (map[string][]string, error) {
	name := nameAt(at)
	now, err := c.read(ctx, "find views", name)
	if err != nil || now.tables[name] == nil {
		return nil, err
	}
	return maps.Clone(now.tables[name].Views), nil
}

// checkViews fails if an edit retypes or drops a column that a view uses.
func checkViews(before, after *table) error {
	for name, views := range before.Views {
		was, _ := alter.Named(before.Columns, name)
		now, exists := alter.Named(after.Columns, name)
		if !exists || !now.Type.Equal(was.Type) {
			return fmt.Errorf("view %s depends on column %s", views[0], name)
		}
	}
	return nil
}
