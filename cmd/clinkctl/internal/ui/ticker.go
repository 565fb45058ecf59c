package ui

import (
	"context"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
)

// Every calls f periodically until stop is called.
func Every(period time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for retry.Sleep(ctx, period) == nil {
			f()
		}
	})
	return func() {
		cancel()
		loop.Wait()
	}
}
