package spool

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const run, otherRun = "20261130t013000z7f3a9c1e", "20261130t013001z7f3a9c1e"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, d Dir, run runstate.Token, attempt int, parts ...[]string) runstate.Handle {
	t.Helper()
	w, err := d.Create(runstate.Artifact{Run: run, Attempt: attempt, Checkpoint: 1})
	check(t, err)
	for _, part := range parts {
		var b Buffer
		for _, record := range part {
			b.Add([]byte(record))
		}
		check(t, w.Append(&b))
	}
	h, err := w.Prepare()
	check(t, err)
	return h
}

func TestRoundTrip(t *testing.T) {
	d := New(filepath.Join(t.TempDir(), "new"), "sink")
	want := []string{"a", "", strings.Repeat("x", 3*bufferBytes), "b\n"}
	h := write(t, d, run, 1, want)
	if split := write(t, d, run, 2, want[:1], nil, want[1:]); !h.SameContent(split) || h.Rows != 4 {
		t.Errorf("handles of the same records: %+v and %+v", h, split)
	}
	if info, err := os.Stat(d.Path(h)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is not private: %v, %v", info, err)
	}
	r, err := d.Open(t.Context(), h)
	check(t, err)
	defer r.Close()
	var got []string
	for record, err := r.Next(); err != io.EOF; record, err = r.Next() {
		check(t, err)
		got = append(got, string(record))
	}
	if !slices.Equal(got, want) {
		t.Errorf("read %.20q, want %.20q", got, want)
	}
}

func TestDamageIsFoundBeforeReading(t *testing.T) {
	d := New(t.TempDir(), "sink")
	h := write(t, d, run, 1, []string{"a"})
	for _, content := range []string{"", "\x00\x00\x00\x01b", "\x00\x00\x00\x01aa"} {
		check(t, os.WriteFile(d.Path(h), []byte(content), 0o600))
		if _, err := d.Open(t.Context(), h); !errors.Is(err, ErrLost) || !errors.Is(err, stage.ErrRestage) {
			t.Errorf("content %q: %v", content, err)
		}
	}
	check(t, errors.Join(d.Remove(h), d.Remove(h)))
	if err := d.Verify(t.Context(), h); !errors.Is(err, ErrLost) {
		t.Errorf("removed file: %v", err)
	}
}

func TestSweepKeepsLiveFilesAndOtherOwners(t *testing.T) {
	path := t.TempDir()
	d, other := New(path, "sink"), New(path, "other")
	write(t, d, run, 1)
	unfinished, err := d.Create(runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 2})
	check(t, err)
	defer unfinished.Discard()
	live := write(t, d, run, 2)
	want := []string{d.Path(live), d.Path(write(t, d, otherRun, 1)), other.Path(write(t, other, run, 1))}
	check(t, d.Sweep(run, []runstate.Handle{live}))
	slices.Sort(want)
	if got, _ := filepath.Glob(path + "/*"); !slices.Equal(got, want) {
		t.Errorf("left %q, want %q", got, want)
	}
}

func TestIntermittentReader(t *testing.T) {
	d := New(t.TempDir(), "sink")
	want := []string{"a", "", strings.Repeat("x", 100), "b", strings.Repeat("y", 30)}
	h := write(t, d, run, 1, want)

	for _, size := range []int{16, 17, 50, 1000} {
		r, err := d.OpenIntermittently(t.Context(), h, size)
		check(t, err)
		var got []string
		for record, err := r.Next(); err != io.EOF; record, err = r.Next() {
			check(t, err)
			got = append(got, string(record))
		}
		if !slices.Equal(got, want) {
			t.Errorf("read %q with a buffer of %d bytes", got, size)
		}
	}

	// Another file takes its place after it was verified.
	r, err := d.OpenIntermittently(t.Context(), h, 16)
	check(t, err)
	slices.Reverse(want)
	check(t, os.Rename(d.Path(write(t, d, run, 2, want)), d.Path(h)))
	if _, err := r.Next(); !errors.Is(err, ErrLost) {
		t.Errorf("reading a replaced file: %v", err)
	}
	if _, err := d.OpenIntermittently(t.Context(), h, 16); !errors.Is(err, ErrLost) {
		t.Errorf("opening a replaced file: %v", err)
	}
}
