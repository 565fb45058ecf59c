package retry

import (
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Backoff creates the delays for one sequence of attempts.
type Backoff func() backoff.BackOff

// Exponential starts at first and doubles up to limit.
func Exponential(first, limit time.Duration) Backoff {
	return func() backoff.BackOff {
		return &backoff.ExponentialBackOff{InitialInterval: first, Multiplier: 2, MaxInterval: limit}
	}
}

// Constant always waits for d.
func Constant(d time.Duration) Backoff {
	return func() backoff.BackOff { return backoff.NewConstantBackOff(d) }
}

// Linear waits for step, then twice as long, then three times as long, and so on.
func Linear(step time.Duration) Backoff {
	return indexed(func(i int) time.Duration { return time.Duration(i+1) * step })
}

// Steps waits for each delay in turn and then gives up, after len(delays)+1 attempts.
func Steps(delays ...time.Duration) Backoff {
	return indexed(func(i int) time.Duration {
		if i >= len(delays) {
			return backoff.Stop
		}
		return delays[i]
	})
}

func indexed(delay func(i int) time.Duration) Backoff {
	return func() backoff.BackOff { return &sequence{delay: delay} }
}

type sequence struct {
	delay func(i int) time.Duration
	taken int
}

func (s *sequence) Reset() { s.taken = 0 }

func (s *sequence) NextBackOff() time.Duration {
	s.taken++
	return s.delay(s.taken - 1)
}
