package spool

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

// followed returns a file with the record "a", and a Reader that follows it.
func followed(ctx context.Context, t *testing.T) (*Writer, *Reader) {
	w, err := New(t.TempDir(), "sink").Create(runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1})
	check(t, err)
	t.Cleanup(func() { check(t, w.Discard()) })
	appendRecord(t, w, "a")

	r, err := w.Follow(ctx)
	check(t, err)
	t.Cleanup(func() { check(t, r.Close()) })
	return w, r
}

func appendRecord(t *testing.T, w *Writer, record string) {
	var b Buffer
	b.Add([]byte(record))
	check(t, w.Append(&b))
}

func TestFollowReadsRecordsAsTheyAreAppended(t *testing.T) {
	w, r := followed(t.Context(), t)
	records := make(chan string)
	var end error
	go func() {
		defer close(records)
		for {
			var record []byte
			if record, end = r.Next(); end != nil {
				return
			}
			records <- string(record)
		}
	}()

	got := <-records
	appendRecord(t, w, "b")
	got += <-records

	appendRecord(t, w, "c")
	_, err := w.Prepare()
	check(t, err)
	for record := range records {
		got += record
	}
	if got != "abc" || end != io.EOF {
		t.Errorf("the records %q ended with %v", got, end)
	}
}

func TestFollowEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, r := followed(ctx, t)
	_, err := r.Next()
	check(t, err)

	go cancel()
	if _, err := r.Next(); !errors.Is(err, context.Canceled) {
		t.Errorf("an unfinished file ended with %v", err)
	}
}

func TestFollowDetectsDamage(t *testing.T) {
	for name, content := range map[string]string{"altered": "\x00\x00\x00\x01b", "truncated": ""} {
		w, r := followed(t.Context(), t)
		check(t, os.WriteFile(w.path, []byte(content), 0o600))
		_, err := w.Prepare()
		check(t, err)

		for err == nil {
			_, err = r.Next()
		}
		if !errors.Is(err, ErrLost) {
			t.Errorf("the %s file ended with %v", name, err)
		}
	}
}
