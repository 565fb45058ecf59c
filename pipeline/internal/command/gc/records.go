package gc

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/publish"
)

// commitRecords handles the records of a mirror's old runs. It follows bookkeeping, since a table
// keeps a run's receipt until it has seen its manifest.
func (c *collector) commitRecords(ctx context.Context, s *history.Site) {
	if !c.Prune {
		return
	}
	records, last := s.OldRecords(c.Retry.Now().Add(-max(c.KeepJournals, publish.MinPruneAge)))
	if len(records) == 0 {
		return
	}
	l, since := Leftover{Kind: "records", In: s.At.To, Name: "manifests of pruned runs"}, c.Retry.Now()
	if last != "" {
		l.Name, since = "runs up to "+string(last), last.Began()
	}
	for _, r := range records {
		l = l.include(r.Bytes, since)
	}
	c.collect(l, func() error {
		for _, r := range records {
			if err := r.Site.Data.NotePruner.PruneNote(ctx, r.Name); err != nil {
				return err
			}
		}
		return nil
	})
}
