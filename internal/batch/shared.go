package batch

import (
	"context"
	"iter"
	"sync"
)

// Mutex guards state that tables share, and may be held during a request. The zero value is unlocked.
//
// A sync.Mutex must not be held during a request. Its holder would give up its slot in Do, and never get
// one back once the tables that wait for the mutex have taken them all.
type Mutex struct{ mu sync.Mutex }

// Lock waits for the mutex. Until unlock is called, the requests of the call of Each that ctx belongs
// to are sent at once, whichever of that call's contexts they are made with.
func (m *Mutex) Lock(ctx context.Context) (unlock func()) {
	m.mu.Lock()
	rejoin := leaveBatches(ctx)
	return func() {
		rejoin()
		m.mu.Unlock()
	}
}

// Memo is the sync.OnceValue of tables: it has a value for each key, which one table computes while the
// others wait. The zero value is empty.
type Memo[K comparable, V any] struct{ entries sync.Map }

type memoEntry[V any] struct {
	once  sync.Once
	value V
}

// Get returns the value for a key. The first call for that key runs compute, whose requests are sent
// at once, as under a Mutex.
func (m *Memo[K, V]) Get(ctx context.Context, key K, compute func() V) V {
	stored, known := m.entries.Load(key)
	if !known {
		stored, _ = m.entries.LoadOrStore(key, &memoEntry[V]{})
	}

	entry := stored.(*memoEntry[V])
	entry.once.Do(func() {
		defer leaveBatches(ctx)()
		entry.value = compute()
	})
	return entry.value
}

// Has reports whether Get has been called for a key.
func (m *Memo[K, V]) Has(key K) bool {
	_, known := m.entries.Load(key)
	return known
}

// Values returns the values in any order. No Get may be in progress.
func (m *Memo[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		m.entries.Range(func(_, entry any) bool { return yield(entry.(*memoEntry[V]).value) })
	}
}

// leaveBatches makes the call that ctx belongs to, if any, keep its slot until rejoin is called.
func leaveBatches(ctx context.Context) (rejoin func()) {
	c, _ := ctx.Value(callKey{}).(*call)
	if c == nil {
		return func() {}
	}

	c.locks.Add(1)
	return func() { c.locks.Add(-1) }
}
