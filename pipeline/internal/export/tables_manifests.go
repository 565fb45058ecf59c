package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/runstate"
	"golang.org/x/sync/errgroup"
)

// tablesWithoutManifest returns the directories of a run's tables that no longer have its manifest.
func (exporter *Exporter) tablesWithoutManifest(ctx context.Context, b *runstate.Begun) []string {
	members := b.Sinks[len(b.OwnSinks()):]
	missing := make([]string, len(members))
	var group errgroup.Group
	group.SetLimit(tableWidth)
	for i, id := range members {
		group.Go(func() error {
			if s, err := sinks.SinkOf(b, id); err != nil || s.Records != nil { // see checkKeyTables
				return nil
			}
			if _, err := exporter.Sinks.ManifestAt(ctx, b, id, false); sinks.Deleted(err) {
				missing[i] = id.To
			}
			return nil
		})
	}
	_ = group.Wait() // always nil
	return slices.DeleteFunc(missing, func(to string) bool { return to == "" })
}
