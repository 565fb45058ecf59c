package sqldb

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// countingRows returns the numbers below total, each of which counts as 1 MiB, and then fails with end.
type countingRows struct {
	read  atomic.Int64
	total int64
	end   error
}

func (r *countingRows) Heartbeat() time.Duration { return time.Second }
func (r *countingRows) Received() int64          { return r.read.Load() << 20 }
func (r *countingRows) Close()                   {}

func (r *countingRows) Append(data []byte) ([]byte, error) {
	if r.read.Load() == r.total {
		return data, r.end
	}
	return fmt.Append(data, r.read.Add(1)-1), nil
}

func TestReadAheadKeepsRowsAndErrorsInOrder(t *testing.T) {
	for seed, end := range []error{io.EOF, io.ErrUnexpectedEOF} {
		synctest.Test(t, func(t *testing.T) {
			source := &countingRows{total: 2000, end: end}
			rows := ReadAhead(context.WithValue(t.Context(), tempDirKey{}, t.TempDir()), source, source)
			defer rows.Close()

			time.Sleep(3500 * time.Millisecond)
			if got := source.Received(); got != 3*readAheadBytes {
				t.Errorf("three heartbeats have read %d bytes", got)
			}

			random := rand.New(rand.NewPCG(uint64(seed), 0))
			for i := range source.total {
				if random.IntN(40) == 0 || i == source.total-20 {
					time.Sleep(5 * time.Second)
				}
				if row, err := rows.Append([]byte("row ")); err != nil || string(row) != fmt.Sprint("row ", i) {
					t.Fatalf("row %d: %q, %v", i, row, err)
				}
			}
			if _, err := rows.Append(nil); err != end {
				t.Errorf("the result ends with %v, want %v", err, end)
			}
		})
	}
}

type countingPinger struct{ atomic.Int64 }

func (p *countingPinger) Ping(context.Context) error {
	p.Add(1)
	return nil
}

func TestPingsOnlyWhileIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var conn countingPinger
		var pings pinger
		pings.start(&conn, time.Second)
		defer pings.stop()

		resume := pings.pause(t.Context())
		time.Sleep(10500 * time.Millisecond)
		resume()
		time.Sleep(3 * time.Second)
		if conn.Load() != 3 {
			t.Errorf("%d pings, want 3", conn.Load())
		}
	})
}
