package features

import (
	"context"

	"github.com/clinkctl/clinkctl/runstate"
)

// Batcher is a sink whose files can share the syncs of their directories.
type Batcher interface {
	// SyncStaged completes Prepare for all of a run's artifacts that were prepared with
	// runstate.Artifact.Batched. Their handles must not be recorded before it has succeeded.
	SyncStaged(ctx context.Context, run runstate.Token) error
	// PublishBatch is Publish for several artifacts, in order. After an error, any of them may be published.
	PublishBatch(ctx context.Context, handles []runstate.Handle) error
}
