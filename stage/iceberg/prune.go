//go:build !slim

package iceberg

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

var _ features.NotePruner = (*noteStore)(nil)

// NoteSizes implements features.NotePruner.
func (s *noteStore) NoteSizes(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	for _, dir := range []string{"", stage.Hidden} {
		err := s.notes.Walk(ctx, dir, func(e stage.Entry) { sizes[e.Name] = e.Bytes })
		if err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

// PruneNotes implements features.NotePruner.
func (s *noteStore) PruneNotes(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := s.notes.Remove(ctx, name); err != nil {
			return err
		}
	}
	return nil
}
