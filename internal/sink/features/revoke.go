package features

import (
	"context"

	"github.com/clinkctl/clinkctl/runstate"
)

// Revoker is a SQL table that commits each artifact in one transaction, so that a decided run can be
// taken back until it has committed one. A table that is also a Retractor is stopped through that.
type Revoker interface {
	// Revoke keeps every process from committing an artifact, or a rebuilt copy of it. It waits for a
	// transaction that may commit it. From then on, Inspect finds it published or gone for good.
	// Revoke is idempotent.
	Revoke(ctx context.Context, h runstate.Handle) error
}
