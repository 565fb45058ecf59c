package telemetry

import (
	"errors"
	"os"
	"testing"
	"time"
)

// A stalled reader of the events pipe must not block a run.
func TestEventsDoNotWait(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	var told error
	e := &EventWriter{out: w, timeout: 10 * time.Millisecond, onError: func(err error) { told = err }}
	for range 100 { // more than a pipe holds
		e.write(make([]byte, 1<<14))
	}
	if !errors.Is(told, os.ErrDeadlineExceeded) {
		t.Errorf("told %v", told)
	}
}
