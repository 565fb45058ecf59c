package doctor

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/prepare/inbox"
)

// checkMoves tests the permission to move source files to archive_to and failed_to.
func (d *doctor) checkMoves(ctx context.Context, x *Examined) {
	p := d.Plan.Of(d.Run)
	for _, dir := range []string{p.Source.ArchiveTo, p.Source.FailedTo} {
		if dir == "" {
			continue
		}

		in, err := inbox.Open(ctx, d.Env, p)
		if err == nil {
			err = in.TryMove(ctx, dir)
			in.Close()
		}
		x.Try("move to "+dir, err, "let the job create and delete files there and in the source's directory, which must be on one file system")
	}
}
