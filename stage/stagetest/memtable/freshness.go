package memtable

import (
	"context"
	"maps"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// WriteFreshness implements features.FreshnessWriter.
func (c *client) WriteFreshness(ctx context.Context, _ stage.Place, rows []features.Freshness) error {
	return c.call(ctx, Call{Name: "freshness", Modifies: true}, func() error {
		return c.db.update(func(now *state) error {
			now.freshness = maps.Collect(maps.All(now.freshness)) // clones share the map
			for _, f := range rows {
				now.upsertFreshness(f)
			}
			return nil
		})
	})
}

func (s *state) upsertFreshness(f features.Freshness) {
	_, name := upsert.CutTable(f.To)
	stored, exists := s.freshness[name]
	if exists && !f.Supersedes(stored) {
		return
	}

	keepsTime := f.CompleteUntil.IsZero() && f.Sequence == stored.Sequence && f.State != features.MirrorIncomplete
	if keepsTime {
		f.CompleteUntil = stored.CompleteUntil
	}
	if exists && f.Takeovers == features.Unclaimed {
		f.Takeovers = stored.Takeovers
	}
	s.freshness[name] = f
}

// Freshness returns the rows of the database's features.FreshnessTable, by table.
func (db *Database) Freshness() map[string]features.Freshness {
	return maps.Clone(db.committed().freshness)
}
