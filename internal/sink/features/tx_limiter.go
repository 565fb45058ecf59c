package features

import "context"

// TxLimiter is a mirror, or the root of mirrors, whose server may limit the size of a transaction.
type TxLimiter interface {
	// TxLimit returns the name of the tightest such setting, and its value in bytes. That is 0 without
	// a limit, and after an error.
	TxLimit(ctx context.Context) (name string, bytes int64, err error)
}
