package position

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
)

// SupersedeCopies moves aside the downloaded files without records whose names the server offers
// again, so that the later files can be downloaded. It is for a job that must read its source
// before its tracker does. It does nothing while another command is exporting the downloads.
func SupersedeCopies(ctx context.Context, req *request.Request) error {
	copies, ok := req.Inventory().(downloader)
	if !ok || req.Plan.Source.DownloadTo == "" {
		return nil
	}

	// With an expired context, the lock is tried once, without waiting.
	once, cancel := context.WithTimeout(ctx, 0)
	defer cancel()
	lock, err := copies.LockCopies(once, req.Plan)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	if err != nil {
		return err
	}

	return errors.Join(supersedeCopies(ctx, req, copies), lock.Close())
}

// supersedeCopies moves aside the downloads without records that later files replace, and logs
// where they are kept. The caller must hold the lock from LockCopies.
func supersedeCopies(ctx context.Context, req *request.Request, copies downloader) error {
	kept, err := copies.Supersede(ctx, req.Expanded())
	if len(kept) > 0 {
		message.Warnf("not_deleted", "later files supersede downloads without records, whose copies are kept").
			Log(req.Log, "files", outcome.Abbreviate(kept))
	}
	return err
}
