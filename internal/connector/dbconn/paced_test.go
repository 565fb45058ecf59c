package dbconn

import (
	"testing"
	"time"
)

func TestResponseFallsBehind(t *testing.T) {
	var r response
	now := time.Now()
	receive := func(mebibytes int, busy, waiting time.Duration) {
		for range mebibytes {
			from := now.Add(busy)
			now = from.Add(waiting)
			r.add(1<<20, from, now)
		}
	}
	receive(1, 0, time.Hour) // the time before the first row says nothing about the rate
	receive(10, time.Second, 0)
	if r.behind {
		t.Error("a client is judged by the start of a response")
	}
	receive(10, time.Second, time.Second)
	if r.behind {
		t.Error("a client that waits for the server is behind")
	}
	receive(100, time.Second, 0)
	if !r.behind {
		t.Error("a client that never waits is not behind")
	}
	receive(100, 0, time.Second)
	if !r.behind {
		t.Error("reading ahead makes a slow client look fast")
	}
}
