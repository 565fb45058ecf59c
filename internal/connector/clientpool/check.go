package clientpool

import (
	"sync"
)

// Check is a test of a server that one user of a client makes for all of them. The zero value has not
// passed yet. It is safe for concurrent use.
type Check struct {
	mu     sync.Mutex
	passed string // the last run in which it has
}

// Do calls test unless one has passed in the same run, and reports whether it did. A failure is not
// shared, because it may concern only the caller.
func (c *Check) Do(run string, test func() error) (ran bool, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.passed == run {
		return false, nil
	}

	err := test()
	if err == nil {
		c.passed = run
	}
	return true, err
}
