package export

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/publish"
)

// incrementalOverwrite is the policy of --overwrite for an incremental job. It exports the whole source
// again, and deletes (supersedes) the job's earlier output. It commits like any incremental run, so a
// concurrent run either precedes it or starts over after it.
type incrementalOverwrite struct{ incremental }

// place finds the output to replace, and has the tracker read from the job's starting position.
func (incrementalOverwrite) place(ctx context.Context, pl *placer, tracker position.Tracker) (*publish.Mark, error) {
	return nil, pl.withLedger(ctx, func() error {
		at, unrecorded, err := pl.job().Overwrite(ctx, tracker)
		pl.moveTo(at)
		for sink, manifests := range unrecorded {
			for _, m := range manifests {
				pl.supersedeManifest(sink, m)
			}
		}
		return err
	})
}

// reserve checks that no file that the run replaces is behind a symbolic link.
func (incrementalOverwrite) reserve(ctx context.Context, o *opened, _ position.Tracker) (*publish.Mark, error) {
	return nil, o.checkLinks(ctx)
}
