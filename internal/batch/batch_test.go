package batch_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
)

// doubler is a server that doubles numbers, and records the size of each batch.
type doubler struct {
	mu    sync.Mutex
	sizes []int
}

func (d *doubler) send(_ context.Context, numbers []int) (results []batch.Result[int]) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.sizes = append(d.sizes, len(numbers))
	for _, n := range numbers {
		results = append(results, batch.Result[int]{Value: 2 * n})
	}
	return results
}

func (d *doubler) ask(ctx context.Context, t *testing.T, n int) {
	if got, err := batch.Do(ctx, d, n, d.send); got != 2*n || err != nil {
		t.Errorf("%d was answered with %d, %v", n, got, err)
	}
}

func (d *doubler) expect(t *testing.T, sizes ...int) {
	t.Helper()
	if !slices.Equal(d.sizes, sizes) {
		t.Errorf("got batches of %v, want %v", d.sizes, sizes)
	}
}

func TestEachStepIsOneBatchPerServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all, some doubler
		start := time.Now()
		batch.Each(t.Context(), batch.MaxSize+6, 3, func(ctx context.Context, i int) {
			all.ask(ctx, t, i)
			if i%2 == 0 {
				some.ask(ctx, t, i)
			} else {
				all.ask(ctx, t, -i)
			}
		})

		all.expect(t, batch.MaxSize, batch.MaxSize/2, 6, 3)
		some.expect(t, batch.MaxSize/2, 3)
		if time.Since(start) > 0 {
			t.Error("a batch has waited for its timer")
		}
	})
}

func TestWidthHoldsAfterARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server doubler
		var working atomic.Int32
		batch.Each(t.Context(), 50, 3, func(ctx context.Context, i int) {
			server.ask(ctx, t, i)
			if n := working.Add(1); n > 3 {
				t.Errorf("%d calls work at once", n)
			}
			time.Sleep(time.Minute)
			working.Add(-1)
		})
	})
}

func TestBlockedCallDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server doubler
		var others sync.WaitGroup
		others.Add(4)
		batch.Each(t.Context(), 5, 2, func(ctx context.Context, i int) {
			if i == 0 {
				others.Wait()
			} else {
				defer others.Done()
			}
			server.ask(ctx, t, i)
		})
		server.expect(t, 4, 1)
	})
}

func TestRequestsOutsideACallGoAlone(t *testing.T) {
	var server doubler
	kept := make([]context.Context, 2)
	batch.Each(t.Context(), 2, 2, func(ctx context.Context, i int) {
		server.ask(batch.Alone(ctx), t, i)
		kept[i] = ctx
	})

	server.ask(kept[0], t, 1)
	server.ask(t.Context(), t, 1)
	server.expect(t, 1, 1, 1, 1)
}

func TestCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		hang := func(ctx context.Context, numbers []int) []batch.Result[int] {
			if slices.Contains(numbers, 0) {
				t.Error("a cancelled request was sent")
			}
			<-ctx.Done()
			return batch.Failed[int](len(numbers), ctx.Err())
		}

		batch.Each(t.Context(), 3, 3, func(ctx context.Context, i int) {
			ctx, cancel := context.WithTimeout(ctx, time.Duration(i)*time.Hour)
			defer cancel()
			if _, err := batch.Do(ctx, nil, i, hang); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("call %d: %v", i, err)
			}
		})
		if took := time.Since(start); took != 2*time.Hour {
			t.Errorf("the batch ended after %s, and not with its last request", took)
		}
	})
}

func TestUntilErrorStartsNoMore(t *testing.T) {
	failure := errors.New("failed")
	var started []int
	err := batch.UntilError(t.Context(), 5, 1, func(_ context.Context, i int) error {
		started = append(started, i)
		if i == 1 {
			return failure
		}
		return nil
	})

	if err != failure || !slices.Equal(started, []int{0, 1}) {
		t.Errorf("got %v after the calls %v", err, started)
	}
}

func TestBisectFailsOnlyTheCulprits(t *testing.T) {
	negative := errors.New("a number is negative")
	echo := func(_ context.Context, numbers []int) ([]int, error) {
		if slices.Min(numbers) < 0 {
			return nil, negative
		}
		return numbers, nil
	}

	got := batch.Bisect(echo, func(error) bool { return true })(t.Context(), []int{1, -2, 3, 4, -5})
	want := []batch.Result[int]{{Value: 1}, {Err: negative}, {Value: 3}, {Value: 4}, {Err: negative}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
