package mysql

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// explainUnreadable returns the *changes.Diverged for a log that the server has refused to send. The
// server gives the same error whether the log was purged, reset or damaged.
func (b *batch) explainUnreadable(ctx context.Context, refusal error) error {
	purged, err := b.wasPurged(ctx)
	if err != nil && errorNumber(err) != errUnreadableLog {
		return err
	}

	if purged {
		return &changes.Diverged{Log: "the server has purged its binary log beyond the job's position " + b.from.place.String(), Discarded: true}
	}
	return &changes.Diverged{Log: fmt.Sprintf("the server cannot send its binary log from %s, as after a restore or a reset: %v", b.from.place, refusal)}
}

// wasPurged reports whether the job's position precedes the server's oldest file, in the same history as
// far as that can be seen.
func (b *batch) wasPurged(ctx context.Context) (bool, error) {
	l := b.log
	if !b.continues() || b.from.Server != l.server.identity() {
		return false, nil
	}

	files, err := l.files(ctx)
	if err != nil || len(files) == 0 {
		return false, err
	}
	oldest := place{File: files[0].LogName}
	if !b.from.before(oldest) {
		return false, nil
	}
	if b.from.GTIDs == nil {
		return true, nil
	}

	// A restored server may have reached a higher file number, but lacks transactions that the job has read.
	r, err := l.readHistory(ctx, oldest.File)
	if err != nil {
		return false, err
	}
	defer r.close()
	return r.before.Set.contains(b.from.GTIDs.Set), nil
}
