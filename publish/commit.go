package publish

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// RetryPolicy controls how an unresponsive sink is retried.
type RetryPolicy struct {
	Wait  time.Duration // how long to keep retrying after the first attempt; 0 means no retry
	First time.Duration // first delay; it doubles up to Most, and jitter shortens it by up to half
	Most  time.Duration

	Now    func() time.Time
	Sleep  func(context.Context, time.Duration) error
	Random func() float64 // in [0, 1)
}

// Wide is implemented by sinks and state stores that benefit from concurrent requests.
type Wide interface {
	Wide() int // maximum number of concurrent requests
}

// Width returns the concurrency to use with at: 1 unless it implements Wide.
func Width(at any) int {
	if w, ok := at.(Wide); ok {
		return max(1, w.Wide())
	}
	return 1
}

// Late is implemented by sinks where a dead process's request can still take effect. A missing
// artifact is polled for that long before it is reported as lost.
type Late interface {
	Late() time.Duration
}

// Fate classifies an artifact whose publication could not be proven.
type Fate string

// The possible fates.
const (
	Lost     Fate = "LOST"     // neither staged nor published
	Conflict Fate = "CONFLICT" // another file has its name
	Unknown  Fate = "UNKNOWN"  // the destination gave no conclusive answer
)

// Problem describes an artifact that could not be committed or aborted.
type Problem struct {
	Handle runstate.Handle
	Fate   Fate
	Err    error
}

func (p Problem) Error() string {
	return fmt.Sprintf("%s: %s in %s (%d rows, %d bytes): %v", p.Fate, p.Handle.Name, p.Handle.Place, p.Handle.Rows, p.Handle.Bytes, p.Err)
}

func (p Problem) Unwrap() error { return p.Err }

// NeverPublished reports whether the artifact is lost and provably was never visible, so that
// rebuilding it cannot deliver its rows twice.
func (p Problem) NeverPublished() bool { return p.Fate == Lost && errors.Is(p.Err, stage.ErrRestage) }

var errInDoubt = errors.New("it may have been consumed")

// InDoubt reports whether the artifact is lost as stage.Evidence.InDoubt describes.
func (p Problem) InDoubt() bool { return errors.Is(p.Err, errInDoubt) }

// committer commits artifacts at one sink.
type committer struct {
	sink   stage.Sink
	policy RetryPolicy
	log    *slog.Logger
}

// commit publishes an artifact. It returns nil only on evidence that the artifact is complete and
// durable at the destination, and otherwise a Problem or the context's error.
func (c committer) commit(ctx context.Context, h runstate.Handle) error {
	start, backoff := c.policy.Now(), c.policy.start()
	var previous *Problem
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		problem := c.try(ctx, h)
		if problem == nil {
			return nil
		}
		if problem.Fate == Conflict || !c.shouldRetry(ctx, problem, previous, start, backoff) {
			return *problem
		}
		previous = problem
	}
}

// try publishes and then inspects. Publish is called even if the artifact may already be published,
// because it also makes an earlier publication durable.
func (c committer) try(ctx context.Context, h runstate.Handle) *Problem {
	defer stall.Wait(ctx, "publish at destination", h.Place)()
	published := c.sink.Publish(ctx, h)
	after, err := c.sink.Inspect(ctx, h)
	if p := verdict(h, after, errors.Join(err, ifErr(err, published))); p != nil {
		return p
	}
	switch {
	case errors.Is(published, stage.ErrRestage) && after.State == stage.Staged:
		return &Problem{h, Lost, published}
	case errors.Is(published, stage.ErrRejected):
		return &Problem{h, Conflict, published}
	case published != nil:
		return &Problem{h, Unknown, published}
	case after.State != stage.Published:
		return &Problem{h, Unknown, fmt.Errorf("the publish request succeeded, but the file is still %s: %s", after.State, after.Detail)}
	}
	return nil
}

// ifErr returns the publish error only if the inspection failed too.
func ifErr(look, published error) error {
	if look == nil {
		return nil
	}
	return published
}

func verdict(h runstate.Handle, e stage.Evidence, err error) *Problem {
	switch {
	case err != nil:
		return &Problem{h, Unknown, err}
	case e.State == stage.Gone && e.NeverPublished:
		return &Problem{h, Lost, fmt.Errorf("%s; %w", e.Detail, stage.ErrRestage)}
	case e.State == stage.Gone && e.InDoubt:
		return &Problem{h, Lost, cause.Tag(errors.New(e.Detail), errInDoubt)}
	case e.State == stage.Gone:
		return &Problem{h, Lost, errors.New(e.Detail)}
	case e.State == stage.Foreign:
		return &Problem{h, Conflict, fmt.Errorf("%s; move the conflicting file away and resume", e.Detail)}
	}
	return nil
}

// shouldRetry reports whether to retry after a problem, and waits for the backoff delay if so.
// previous is the problem of the attempt before, or nil.
func (c committer) shouldRetry(ctx context.Context, p, previous *Problem, start time.Time, backoff func() time.Duration) bool {
	wait := c.policy.Wait
	if p.Fate == Lost {
		wait = 0
		if late := features.Of(c.sink).Late; late != nil && !p.NeverPublished() {
			wait = late.Late()
		}
	}
	if c.policy.Now().Sub(start) >= wait {
		return false
	}
	switch {
	case p.Fate != Lost:
		message.Warnf("retrying", "retrying").Log(c.log, "artifact", p.Handle.Name, "fate", p.Fate, "error", p.Err)
	case previous == nil || previous.Fate != Lost:
		message.Warnf("waiting", "a file is missing; waiting in case a delayed request still publishes it").
			Log(c.log, "artifact", p.Handle.Name, "for", wait, "error", p.Err)
	}
	return ctx.Err() == nil && c.policy.Sleep(ctx, backoff()) == nil
}

// start begins a backoff sequence. The committer applies the deadline, which depends on the problem.
func (p RetryPolicy) start() func() time.Duration {
	delays := retry.Exponential(p.First, p.Most)()
	return func() time.Duration { return retry.Jitter(delays.NextBackOff(), p.Random) }
}

// inspect inspects an artifact, retrying errors and waiting out late writes.
func (c committer) inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	start, backoff := c.policy.Now(), c.policy.start()
	var previous *Problem
	for {
		e, err := c.sink.Inspect(ctx, h)
		if err == nil && e.State != stage.Gone {
			return e, nil
		}
		p := verdict(h, e, err)
		if err := ctx.Err(); err != nil {
			return e, err
		}
		if !c.shouldRetry(ctx, p, previous, start, backoff) {
			return e, err
		}
		previous = p
	}
}
