package clientpool

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/batch"
)

// Check is a test of a server that one user of a client makes for all of them. The zero value has not
// passed yet. It is safe for concurrent use.
type Check struct {
	mu     batch.Mutex
	passed string // the last run in which it has
}

// Do calls test unless one has passed in the same run, and reports whether it did. A failure is not
// shared, because it may concern only the caller.
func (c *Check) Do(ctx context.Context, run string, test func() error) (ran bool, _ error) {
	defer c.mu.Lock(ctx)()
	if c.passed == run {
		return false, nil
	}

	err := test()
	if err == nil {
		c.passed = run
	}
	return true, err
}
