package publish_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// marked is a settler that is asked for markers at both sinks of a bench.
func marked(b *bench) *publish.Settler {
	s := b.settler()
	s.Endings = []publish.Ending{{Marker: "_SUCCESS"}, {Marker: "_SUCCESS"}}
	return s
}

// TestMarker: it is empty, and comes after the manifest; one that is there counts, and is left as it is.
func TestMarker(t *testing.T) {
	b := newBench(t, "", 2, "a", "b")
	b.decide()
	b.sinks[1].notes["_SUCCESS"] = []byte("theirs")
	b.ok(marked(b).Finish(t.Context()))
	if got, ok := b.sinks[0].notes["_SUCCESS"]; !ok || len(got) > 0 {
		t.Errorf("the marker is %q, %t", got, ok)
	}
	if got := string(b.sinks[1].notes["_SUCCESS"]); got != "theirs" {
		t.Errorf("a marker that was there is %q now", got)
	}
	calls := b.sinks[0].calls
	if slices.Index(calls, "put _SUCCESS") < slices.Index(calls, "put "+manifestName) {
		t.Errorf("the marker is not last: %q", calls)
	}
}

// TestMarkerFails: a run whose marker could not be made has not ended, and is finished later.
func TestMarkerFails(t *testing.T) {
	b := newBench(t, "", 1, "a", "b")
	b.decide()
	b.sinks[0].onPutNote = func(_ int, name string) (error, bool) { return errors.New("full"), name == "_SUCCESS" }
	if err := marked(b).Finish(t.Context()); err == nil || !strings.Contains(err.Error(), "marker _SUCCESS") || b.journal.State().Ended != nil {
		t.Fatal(err)
	}
	b.sinks[0].onPutNote = nil
	b.ok(marked(b).Finish(t.Context()))
	if _, ok := b.sinks[0].notes["_SUCCESS"]; !ok || b.journal.State().Ended == nil {
		t.Error("there is no marker, or no end")
	}
}

// TestNoMarkerOfPartial: whoever waits for a marker must not take a part for all.
func TestNoMarkerOfPartial(t *testing.T) {
	b := newBench(t, "", 2, "a", "b")
	s := b.decide()
	delete(b.sinks[0].staged, nameOf(1))
	b.ok(s.Resolve(t.Context(), runstate.HandleID{Name: nameOf(1)}, runstate.AsLost, "gone"))
	b.ok(marked(b).Finish(t.Context()))
	for _, l := range b.sinks {
		if _, ok := l.notes["_SUCCESS"]; ok {
			t.Errorf("%s has a marker", l.id)
		}
	}
}

// TestManifestsElsewhere: the manifest of a sink is put, and looked for, where the plan has it.
func TestManifestsElsewhere(t *testing.T) {
	b, apart := newBench(t, "", 2, "a", "b"), newLiar("apart")
	elsewhere := func() *publish.Settler {
		s := b.settler()
		s.Endings = []publish.Ending{{}, {Manifests: apart}}
		return s
	}
	s := elsewhere()
	b.ok(s.Survey(t.Context()))
	b.ok(s.Decide(t.Context()))
	b.ok(s.Finish(t.Context()))
	if _, ok := b.sinks[0].notes[manifestName]; !ok {
		t.Error("the first sink has no manifest")
	}
	if _, ok := b.sinks[1].notes[manifestName]; ok {
		t.Error("the second sink has a manifest itself")
	}
	if m, err := publish.ReadManifest(apart.notes[manifestName]); err != nil || m.Rows != 20 {
		t.Errorf("%+v, %v", m, err)
	}

	// A journal of the run that knows of no decision takes it from the manifest there.
	older := newBench(t, "", 2, "a", "b")
	s = older.settler()
	s.Endings = []publish.Ending{{}, {Manifests: apart}}
	b.ok(s.Survey(t.Context()))
	if older.journal.State().Decision != runstate.Commit {
		t.Error("the manifest is not found")
	}
}

// folder is a liar that appears at once.
type folder struct {
	*liar
	taken error
}

func (f *folder) Free(context.Context) error { return f.taken }

func (f *folder) Ready(context.Context) error {
	f.called("ready", "")
	return f.taken
}

func (f *folder) Supersede(runstate.Token, []string) {}

func (f *folder) Appear(context.Context) error {
	f.called("appear", "")
	return f.taken
}

func (f *folder) Vanish(context.Context, runstate.Token, []string) error { return f.taken }

var _ stage.Set = (*folder)(nil)

// newFolder is a bench whose only destination is one.
func newFolder(t *testing.T) (*bench, *folder) {
	b := newBench(t, "k", 2, "a")
	f := &folder{liar: b.sinks[0]}
	b.wrap = func(*liar) stage.Sink { return f }
	return b, f
}

// TestSet: a folder that appears at once does so last. One that is taken keeps the run undecided, or unfinished.
func TestSet(t *testing.T) {
	b, f := newFolder(t)
	s := b.settler()
	b.ok(s.Survey(t.Context()))
	f.taken = stage.ErrForeign
	if err := s.Decide(t.Context()); !errors.Is(err, stage.ErrForeign) || b.journal.State().Decision != runstate.Undecided || len(f.notes) > 0 {
		t.Fatalf("%v, decided %q", err, b.journal.State().Decision)
	}
	f.taken = nil
	b.ok(s.Decide(t.Context()))
	f.taken = stage.ErrForeign
	if err := s.Finish(t.Context()); !errors.Is(err, stage.ErrForeign) || b.journal.State().Ended != nil {
		t.Fatal(err)
	}
	f.taken, f.calls = nil, nil
	b.ok(s.Finish(t.Context()))
	if i := slices.Index(f.calls, "appear "); i < slices.Index(f.calls, "put "+manifestName) || i < 0 || b.journal.State().Ended == nil {
		t.Errorf("%q", f.calls)
	}
}

// TestSetOfAnother: the folder is taken by the run that has decided the key meanwhile.
func TestSetOfAnother(t *testing.T) {
	b, f := newFolder(t)
	ours := b.journal
	theirs := b.begin("/rival", rival, "k", 2)
	t.Cleanup(func() { _ = theirs.Close() })
	s := b.settler()
	b.ok(s.Survey(t.Context()))
	b.journal = theirs
	b.decide()
	b.journal, f.taken = ours, stage.ErrForeign
	if _, foreign := errors.AsType[*publish.ForeignMark](s.Decide(t.Context())); !foreign {
		t.Error("the key's mark is not seen")
	}
}
