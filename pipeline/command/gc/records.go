package gc

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
)

// commitRecords handles the records of a mirror's old runs. It follows bookkeeping, since a table
// keeps a run's receipt until it has seen its manifest.
func (c *collector) commitRecords(ctx context.Context, s *history.Site) {
	if !c.Prune {
		return
	}

	old, err := s.OldRecords(ctx, c.Retry.Now().Add(-max(c.KeepJournals, publish.MinPruneAge)))
	if err != nil {
		c.errs = append(c.errs, fmt.Errorf("destination %s: list the records: %w", s.At.To, err))
		return
	}
	if old.Count == 0 {
		return
	}

	l := Leftover{Kind: "records", In: s.At.To, Name: "manifests of pruned runs", Since: c.Retry.Now(), Files: old.Count, Bytes: old.Bytes}
	if old.Last != "" {
		l.Name, l.Since = "runs up to "+string(old.Last), old.Last.Began()
	}
	c.collect(l, func() error {
		for _, step := range old.Steps {
			if err := pruneTogether(ctx, step); err != nil {
				return err
			}
		}
		return nil
	})
}

// pruneTogether deletes notes at several sites. It reports each distinct failure once.
func pruneTogether(ctx context.Context, step []history.SiteNotes) error {
	errs := make([]error, len(step))
	batch.Each(ctx, len(step), batch.Width, func(ctx context.Context, i int) {
		errs[i] = step[i].Site.Data.NotePruner.PruneNotes(ctx, step[i].Names)
	})

	var distinct []error
	seen := map[string]bool{}
	for _, err := range errs {
		if err != nil && !seen[err.Error()] {
			seen[err.Error()] = true
			distinct = append(distinct, err)
		}
	}
	return errors.Join(distinct...)
}
