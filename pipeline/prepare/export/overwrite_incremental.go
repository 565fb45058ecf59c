package export

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// incrementalOverwrite is the policy of --overwrite for an incremental job. It exports the whole source
// again, and deletes (supersedes) the job's earlier output. It commits like any incremental run, so a
// concurrent run either precedes it or starts over after it.
type incrementalOverwrite struct{ incremental }

// takeOver abandons an earlier overwrite that has not decided to commit, since it may have other claims.
// Any other interrupted run is finished, because its staged rows may be gone from the source.
func (req incrementalOverwrite) takeOver(s *runstate.State) (run.ResumeOptions, error) {
	isEarlierOverwrite := s.Begun.Run != req.Run && plan.HistoryOf(s.Begun).OverwritesPosition()
	if isEarlierOverwrite && s.Decision == runstate.Undecided {
		return run.ResumeOptions{Abandon: true, Why: "replaced by --overwrite"}, nil
	}
	return req.incremental.takeOver(s)
}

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
