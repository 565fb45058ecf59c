package retry

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"
)

func TestDelays(t *testing.T) {
	type delays = []time.Duration
	for name, tc := range map[string]struct {
		policy Policy
		calls  int
		want   delays
	}{
		"exponential": {Policy{Backoff: Exponential(100, 500), Attempts: 6}, 6, delays{100, 200, 400, 500, 500}},
		"linear":      {Policy{Backoff: Linear(200), Attempts: 4}, 4, delays{200, 400, 600}},
		"steps":       {Policy{Backoff: Steps(20, 80)}, 3, delays{20, 80}},
		"timeout":     {Policy{Backoff: Constant(10), Timeout: 30}, 4, delays{10, 10, 10}},
		"jitter":      {Policy{Backoff: Steps(100), Random: func() float64 { return 0.5 }}, 2, delays{75}},
		"permanent":   {Policy{Backoff: Constant(1), Retryable: func(error) bool { return false }}, 1, nil},
		"failover":    {Policy{Backoff: Steps(1, 2), Immediate: func(n int, _ error) bool { return n < 2 }}, 3, delays{2}},
	} {
		t.Run(name, func(t *testing.T) {
			var now time.Time
			var slept delays
			calls := 0
			retries := 0
			p := tc.policy
			p.Now = func() time.Time { return now }
			p.OnRetry = func(error) { retries++ }
			p.Sleep = func(_ context.Context, d time.Duration) error {
				now, slept = now.Add(d), append(slept, d)
				return nil
			}
			last, err := Value(t.Context(), p, func() (int, error) { calls++; return calls, io.EOF })
			if err != io.EOF || last != tc.calls || retries != tc.calls-1 || !slices.Equal(slept, tc.want) {
				t.Errorf("error %v, %d calls, %d retries, delays %v; want %d calls, delays %v", err, last, retries, slept, tc.calls, tc.want)
			}
		})
	}
}

func TestInterruptedDelayKeepsBothErrors(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p := Policy{Backoff: Constant(time.Hour), OnRetry: func(error) { cancel() }}
	if err := p.Do(ctx, func() error { return io.EOF }); !errors.Is(err, io.EOF) || !errors.Is(err, context.Canceled) {
		t.Errorf("Do: %v", err)
	}
	if _, err := p.Poll(ctx, func() (bool, error) { return false, nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("Poll: %v", err)
	}
}

func TestPollStopsWhenDoneOrExhausted(t *testing.T) {
	for ready := 1; ready <= 4; ready++ {
		calls := 0
		done, err := Policy{Backoff: Steps(0, 0)}.Poll(t.Context(), func() (bool, error) { calls++; return calls == ready, nil })
		if err != nil || done != (ready <= 3) || calls != min(ready, 3) {
			t.Errorf("ready at call %d: done %t after %d calls, error %v", ready, done, calls, err)
		}
	}
}
