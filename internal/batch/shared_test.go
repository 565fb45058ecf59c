package batch_test

import (
	"context"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/internal/batch"
)

// manyTables is enough for those that wait to take every slot.
const manyTables = 2*batch.Width + 1

func TestRequestsUnderAMutexAreSentAlone(t *testing.T) {
	var mutex batch.Mutex
	var locked, unlocked doubler
	batch.Each(t.Context(), manyTables, batch.Width, func(ctx context.Context, i int) {
		unlock := mutex.Lock(ctx)
		locked.ask(ctx, t, i)
		unlock()

		unlocked.ask(ctx, t, i)
	})

	locked.expect(t, slices.Repeat([]int{1}, manyTables)...)
	if len(unlocked.sizes) == manyTables {
		t.Error("no request has joined a batch after the mutex was unlocked")
	}
}

func TestMemoComputesEachValueOnce(t *testing.T) {
	var memo batch.Memo[int, int]
	var server doubler
	batch.Each(t.Context(), manyTables, batch.Width, func(ctx context.Context, i int) {
		key := i % 2
		got := memo.Get(ctx, key, func() int {
			server.ask(ctx, t, key)
			return 10 + key
		})
		if got != 10+key {
			t.Errorf("got %d for the key %d", got, key)
		}
	})

	server.expect(t, 1, 1)
	if got := slices.Sorted(memo.Values()); !slices.Equal(got, []int{10, 11}) {
		t.Errorf("got the values %v", got)
	}
	if !memo.Has(1) || memo.Has(2) {
		t.Error("Has must report exactly the keys that were asked for")
	}
}

func TestLimitWidth(t *testing.T) {
	var working atomic.Int32
	var server doubler
	batch.Each(batch.LimitWidth(t.Context(), 1), manyTables, batch.Width, func(ctx context.Context, i int) {
		for range 2 {
			if working.Add(1) > 1 {
				t.Error("two calls work at once")
			}
			runtime.Gosched() // so that another call would start, if it could
			working.Add(-1)
			server.ask(ctx, t, i)
		}
	})

	if len(server.sizes) == 2*manyTables {
		t.Error("no requests were combined")
	}
}
