package retry

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Outage is how long a request is repeated at a server that has stopped answering. It is shorter than
// the lease of remote state, so that a run which rides out an outage is not taken over.
const Outage = 40 * time.Second

// OutageHelp ends the help of a backend's retries option.
const OutageHelp = "unless it is set, an outage in mid-run is retried for 40 seconds"

// Servers remembers which of a backend's servers have answered. The zero value is ready, and safe for
// concurrent use.
type Servers struct{ byAddress sync.Map }

// Server is the retry policy of all object stores and HDFS. It tells an outage from a wrong address by
// whether the server has answered this process before.
//
// A nil Server never waits out an outage. Use it if the job sets its own number of attempts.
type Server struct{ isUp atomic.Bool }

// At returns the server at an address.
func (all *Servers) At(address string) *Server {
	server, _ := all.byAddress.LoadOrStore(address, &Server{})
	return server.(*Server)
}

// IsUp reports whether the server has answered, and no outage has outlasted its retries since.
func (s *Server) IsUp() bool { return s != nil && s.isUp.Load() }

// Do is brief.Do, except that if the server is up, errors are retried for the length of an Outage.
// After that, the server counts as down until it answers again, so neither the retries of a caller nor
// the requests that clean up wait as long again. brief.Retryable must be set.
func (s *Server) Do(ctx context.Context, brief Policy, request func() error) error {
	if s == nil {
		return brief.Do(ctx, request)
	}

	policy := brief
	if s.IsUp() {
		policy = forOutage(brief)
	}
	err := policy.Do(ctx, request)

	if ctx.Err() == nil {
		s.isUp.Store(err == nil || !brief.Retryable(err))
	}
	return err
}

// forOutage replaces the delays and limits of a policy, for one request.
func forOutage(brief Policy) Policy {
	policy := brief
	if policy.Now == nil {
		policy.Now = time.Now
	}
	policy.Backoff = Exponential(100*time.Millisecond, 5*time.Second)
	policy.Random = rand.Float64
	policy.Attempts = 24 // even the shortest delays add up to more than an Outage

	// The time counts from the first failure, which may itself have been a long timeout.
	firstFailure := sync.OnceValue(policy.Now)
	policy.Retryable = func(err error) bool {
		return brief.Retryable(err) && policy.Now().Before(firstFailure().Add(Outage))
	}
	return policy
}
