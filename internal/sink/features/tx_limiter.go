package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// TxLimiter is a stage.Tables whose server may limit the size of a transaction.
type TxLimiter interface {
	// TxLimit returns the name of the tightest such setting, and its value in bytes. That is 0 without
	// a limit. It modifies nothing, and works before the first run.
	TxLimit(ctx context.Context, at stage.Place) (name string, bytes int64, err error)
}
