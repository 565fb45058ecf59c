package harness

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/retry"
)

// Prints checks that stdout contains each of texts.
func (r Result) Prints(texts ...string) Result {
	r.t.Helper()
	for _, text := range texts {
		if !strings.Contains(r.Out, text) {
			r.t.Errorf("%s: stdout lacks %q: %s", r.Args[0], text, r.Out)
		}
	}
	return r
}

// CollectGarbage runs `gc --yes` with args in a loop until stop is called or the test ends. Runs
// fail while a server is down, so only the last, which stop makes, must succeed.
func (w *Workspace) CollectGarbage(args ...string) (stop func()) {
	gc := func() Result {
		return w.Call(production.Wiring(), append([]string{"gc", "--yes", "--keep-journals", "0"}, args...)...)
	}
	ctx, cancel := context.WithCancel(w.T.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		for pause := time.Duration(0); retry.Sleep(ctx, pause) == nil; {
			start := time.Now()
			gc()
			pause = 10*time.Millisecond + 3*time.Since(start) // leave most of the time to the export
		}
	})
	w.T.Cleanup(loop.Wait)
	return func() {
		cancel()
		loop.Wait()
		if !w.T.Failed() {
			gc().Exits(0, "")
		}
	}
}

// Verify requires that the verify command accepts args.
func (w *Workspace) Verify(args ...string) Result {
	w.T.Helper()
	return w.Call(production.Wiring(), append([]string{"verify"}, args...)...).Exits(0, "")
}
