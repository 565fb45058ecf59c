package postgres

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// exclusiveReader notes whether two of its reads have overlapped.
type exclusiveReader struct{ reading, overlapped atomic.Bool }

func (r *exclusiveReader) Read(p []byte) (int, error) {
	if r.reading.Swap(true) {
		r.overlapped.Store(true)
	}
	defer r.reading.Store(false)

	<-time.After(time.Millisecond) // gives the other reads time to begin
	return len(p), nil
}

// The tables of a set are opened concurrently, and each new one reads its ID from Env.Random.
func TestRandomNeedNotBeSafeForConcurrentUse(t *testing.T) {
	var random exclusiveReader
	shared := Backend(Env{Random: &random}).Tables.(tables).env.Random

	var reads sync.WaitGroup
	for range 8 {
		reads.Go(func() { _, _ = shared.Read(make([]byte, 12)) }) // cannot fail
	}
	reads.Wait()

	if random.overlapped.Load() {
		t.Error("Env.Random was read concurrently")
	}
}
