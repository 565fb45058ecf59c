package recordtest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func publishAfterRestart(f *fixture) {
	h := f.stage(f.newRun(), 1, 2, 3)
	f.expect(h, stage.Staged)
	for range 2 {
		f.restart()
		f.check(f.publish(f.sink, h))
		f.expect(h, stage.Published, 1, 2, 3)
	}
	f.wantError(f.sink.Abort(f.ctx, h), stage.ErrPublished)
	if left, _ := os.ReadDir(f.Place.Spool); len(left) > 0 {
		f.Errorf("the spool still holds %v", left)
	}
}

// race runs op on three sinks at once and returns their errors.
func (f *fixture) race(op func(i int, sink stage.Sink) error) []error {
	sinks := []stage.Sink{f.sink, f.open(), f.open()}
	errs := make([]error, len(sinks))
	var wg sync.WaitGroup
	for i, sink := range sinks {
		wg.Go(func() { errs[i] = op(i, sink) })
	}
	wg.Wait()
	return errs
}

func concurrentPublish(f *fixture) {
	h := f.stage(f.newRun(), 1, 2, 3)
	f.check(errors.Join(f.race(func(_ int, sink stage.Sink) error { return f.publishWithRetries(sink, h) })...))
	f.expect(h, stage.Published, 1, 2, 3)
}

func sameRowsInTwoRuns(f *fixture) {
	first := f.stage(f.newRun(), 1)
	f.check(f.publish(f.sink, first))
	f.expect(first, stage.Published, 1)
	second := f.stage(f.newRun(), 1)
	f.expect(second, stage.Staged, 1)
	f.check(f.publish(f.sink, second))
	f.expect(second, stage.Published, 1, 1)
}

func emptyArtifact(f *fixture) {
	h := f.stage(f.newRun())
	f.expect(h, stage.Staged)
	f.check(f.publish(f.sink, h))
	f.expect(h, stage.Published)
}

func abort(f *fixture) {
	h := f.stage(f.newRun(), 1)
	f.restart()
	for range 2 {
		f.check(f.sink.Abort(f.ctx, h))
	}
	_ = f.publish(f.sink, h) // only Inspect tells the outcome
	f.expect(h, stage.Gone)
}

func sweep(f *fixture) {
	a := f.newRun()
	h := f.stage(a, 1)
	f.restart()
	f.check(f.sink.Sweep(f.ctx, f.newRun().Run, nil))
	f.check(f.sink.Sweep(f.ctx, a.Run, []runstate.Handle{h}))
	f.expect(h, stage.Staged)
	f.check(f.sink.Sweep(f.ctx, a.Run, nil))
	f.expect(h, stage.Gone)
}

func rebuild(f *fixture) {
	a := f.newRun()
	lost := f.stage(a, 1, 2)
	f.check(f.sink.Abort(f.ctx, lost))
	restage := func(ids ...int64) (runstate.Handle, error) {
		a = f.nextAttempt(a)
		w, err := f.sink.(stage.Table).RestageRows(f.ctx, a, schema, lost)
		f.check(err)
		if _, grouped := f.sink.(format.Grouped); grouped { // its bytes depend on the parts
			f.write(w, ids...)
			ids = nil
		}
		for _, id := range ids { // in other parts than the original
			f.write(w, id)
		}
		h, err := w.Prepare(f.ctx)
		if err != nil {
			f.check(w.Discard(f.ctx))
		}
		return h, err
	}

	// The bytes of a table's files can change between releases, so the coordinator compares their rows.
	if _, hasFiles := f.sink.(stage.FileLocator); !hasFiles {
		_, err := restage(1, 3)
		f.wantError(err, stage.ErrNotReproduced)
	}

	h, err := restage(1, 2)
	f.check(err)
	if !h.SameContent(lost) {
		f.Fatalf("rebuilt %+v from %+v", h, lost)
	}
	f.check(f.sink.Abort(f.ctx, lost))
	f.check(f.publish(f.sink, h))
	f.expect(h, stage.Published, 1, 2)
	f.expect(lost, stage.Published, 1, 2)
}

func notes(f *fixture) {
	for _, repeats := range []int{0, 1, 400_000} {
		name := stage.MarkNote(fmt.Sprint(repeats))
		content := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "note %d\n", i), repeats) }
		_, err := f.sink.Note(f.ctx, name)
		f.wantError(err, fs.ErrNotExist)
		errs := f.race(func(i int, sink stage.Sink) error { return sink.PutNote(f.ctx, name, content(i)) })
		winner := slices.Index(errs, nil)
		for i, err := range errs {
			if i != winner {
				f.wantError(err, fs.ErrExist)
			}
		}
		got, err := f.open().Note(f.ctx, name)
		f.check(err)
		if winner < 0 || !bytes.Equal(got, content(winner)) {
			f.Fatalf("writer %d won, but the note has %d bytes: %.20q", winner, len(got), got)
		}
	}
}

func closed(f *fixture) {
	f.check(f.sink.Close())
	f.wantError(f.sink.PutNote(f.ctx, stage.MarkNote("a"), nil), stage.ErrClosed)
}

func otherTarget(f, other *fixture) {
	if id := f.sink.Identity(); strings.Contains(id, "/") || id != f.open().Identity() || id == other.sink.Identity() {
		f.Errorf("identity %q must be stable, unique and free of slashes", id)
	}
	h := f.stage(f.newRun(), 1)
	if e, err := other.sink.Inspect(f.ctx, h); err == nil {
		f.Errorf("another target reports %+v instead of an error", e)
	}
	f.check(f.sink.Abort(f.ctx, h))
	f.check(f.sink.PutNote(f.ctx, stage.MarkNote("a"), []byte("a")))
	_, err := other.sink.Note(f.ctx, stage.MarkNote("a"))
	f.wantError(err, fs.ErrNotExist)
}
