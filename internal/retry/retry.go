// Package retry repeats failed operations, with github.com/cenkalti/backoff.
package retry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Policy says which errors are retried, how often and after what delay. It holds no state, so one
// Policy may be used from several goroutines. Only Backoff is required.
type Policy struct {
	Backoff Backoff
	// Attempts limits the number of calls, including the first. Zero means no limit.
	Attempts int
	// Timeout stops retrying once this long has passed since the first call. It does not interrupt
	// a call. Zero means no limit.
	Timeout time.Duration
	// Retryable reports whether an error is worth another attempt. Nil retries every error.
	Retryable func(err error) bool
	// Immediate reports whether to skip the delay after the given attempt, counted from 1, as when
	// failing over to another server. The backoff advances either way.
	Immediate func(attempt int, err error) bool
	// OnRetry is called with each error that will be retried, before the delay.
	OnRetry func(err error)
	// Random returns a number in [0, 1). If set, each delay d is drawn from [d/2, d).
	Random func() float64
	// Sleep and Now default to the real clock.
	Sleep func(ctx context.Context, d time.Duration) error
	Now   func() time.Time
}

// Do calls op at least once, and again until it succeeds, the policy gives up or ctx ends. It
// returns op's last error. If a delay is interrupted, the result wraps the reason as well.
func (p Policy) Do(ctx context.Context, op func() error) error {
	_, err := Value(ctx, p, func() (struct{}, error) { return struct{}{}, op() })
	return err
}

// Value is Do for an operation with a result. It returns the result of the last call.
func Value[T any](ctx context.Context, p Policy, op func() (T, error)) (T, error) {
	d := newDelays(ctx, p)
	attempt := func() (v T, _ error) {
		v, d.last = op()
		if d.last != nil && (ctx.Err() != nil || p.Retryable != nil && !p.Retryable(d.last)) {
			return v, backoff.Permanent(d.last)
		}
		return v, d.last
	}

	v, err := backoff.Retry(ctx, attempt, backoff.WithBackOff(d), backoff.WithMaxTries(uint(p.Attempts)), backoff.WithMaxElapsedTime(0))
	if err != nil && d.interrupted != nil {
		return v, fmt.Errorf("%w; retry interrupted: %w", d.last, d.interrupted)
	}
	return v, d.last
}

// After is Do for an operation whose first attempt has already failed with an error.
func (p Policy) After(ctx context.Context, failure error, op func() error) error {
	return p.Do(ctx, func() (err error) {
		if failure == nil {
			return op()
		}
		err, failure = failure, nil
		return err
	})
}

var errNotDone = errors.New("not done")

// Poll calls check until it reports done or fails, or the policy's limits are reached. Reaching a
// limit is not an error: the result is then false and nil. An interrupted delay is an error.
func (p Policy) Poll(ctx context.Context, check func() (done bool, err error)) (bool, error) {
	p.Retryable = func(err error) bool { return err == errNotDone }
	p.OnRetry = nil
	done, err := Value(ctx, p, func() (bool, error) {
		if done, err := check(); done || err != nil {
			return done, err
		}
		return false, errNotDone
	})

	if err == errNotDone {
		return false, ctx.Err()
	}
	return done, err
}

// delays is the backoff.BackOff of a policy. It does the waiting too, because the library's timer cannot
// follow the policy's clock.
type delays struct {
	backoff.BackOff
	ctx     context.Context
	policy  Policy
	start   time.Time
	attempt int

	last        error // of the latest attempt
	interrupted error // of Sleep
}

func newDelays(ctx context.Context, p Policy) *delays {
	if p.Sleep == nil {
		p.Sleep = Sleep
	}
	if p.Now == nil {
		p.Now = time.Now
	}
	return &delays{BackOff: p.Backoff(), ctx: ctx, policy: p, start: p.Now()}
}

// NextBackOff implements backoff.BackOff.
func (d *delays) NextBackOff() time.Duration {
	p := d.policy
	d.attempt++
	delay := d.BackOff.NextBackOff()
	if delay == backoff.Stop || p.Timeout > 0 && p.Now().Sub(d.start) >= p.Timeout {
		return backoff.Stop
	}

	if p.OnRetry != nil {
		p.OnRetry(d.last)
	}
	if p.Immediate == nil || !p.Immediate(d.attempt, d.last) {
		d.interrupted = p.Sleep(d.ctx, Jitter(delay, p.Random))
	}
	if d.interrupted != nil {
		return backoff.Stop
	}
	return 0
}

// Jitter draws a delay from [d/2, d). random is as in Policy.
func Jitter(d time.Duration, random func() float64) time.Duration {
	if random == nil {
		return d
	}
	return d/2 + time.Duration(float64(d/2)*random())
}

// Sleep waits for d, or returns ctx's error as soon as ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}
