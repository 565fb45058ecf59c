package stagetest

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// SetPlace is a folder that is to appear at once. Its functions fail the test where they cannot do what they say.
type SetPlace struct {
	// Open opens it as one more process that works on a run does, "" as one that only looks.
	Open func(run runstate.Token) stage.Sink
	// Visible is what a reader sees in it; nil while there is no such folder.
	Visible func() map[string][]byte
	// Take puts a folder with a file of somebody else's under its name, or removes it.
	Take func(take bool)
	// Mkdir makes an empty folder of somebody else's in it, or removes it.
	Mkdir func(name string, there bool)
}

// SetLaws runs the laws of stage.Set, for backends that have it.
func SetLaws(t *testing.T, open func(t *testing.T) SetPlace) {
	for name, law := range map[string]func(k *setKit){
		"a set appears at once":               setAppears,
		"a set of nothing but notes":          setOfNotes,
		"a set replaces nothing":              setTaken,
		"a set is let appear by several":      setBySeveral,
		"a set that is aborted leaves no set": setAborted,
		"sets beside each other":              setsBeside,
		"a set vanishes whole, or stays":      setVanishes,
		"concurrent swaps happen once":        swapLaw(swapHappensOnce),
		"a swap keeps unlisted files":         swapLaw(swapKeepsUnlisted),
		"an aborted swap changes nothing":     swapLaw(swapAborted),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			law(&setKit{kit{T: t}, open(t)})
		})
	}
}

type setKit struct {
	kit
	place SetPlace
}

// shows checks what a reader sees: nothing at all if want is nil.
func (k *setKit) shows(want map[string][]byte) {
	k.Helper()
	if got := k.place.Visible(); (got == nil) != (want == nil) || !maps.EqualFunc(got, want, bytes.Equal) {
		k.Fatalf("a reader sees %d files, and not %d", len(got), len(want))
	}
}

// setOf is what a run leaves: some artifacts and its notes.
func setOf(run runstate.Token, artifacts ...runstate.Artifact) map[string][]byte {
	all := seen(artifacts...)
	all[runstate.ManifestName(run)], all["_SUCCESS"] = []byte("{}"), []byte{}
	return all
}

// publish publishes artifacts and notes as a settler does, whoever else does it, too.
func (k *setKit) publish(s stage.Sink, run runstate.Token, handles ...runstate.Handle) error {
	for _, h := range handles {
		if err := s.Publish(k.Context(), h); err != nil {
			return err
		}
		if e, err := s.Inspect(k.Context(), h); err != nil || e.State != stage.Published {
			return errors.Join(errors.New(h.Name+" is "+e.State.String()), err)
		}
	}
	for _, name := range []string{runstate.ManifestName(run), "_SUCCESS"} {
		if err := s.PutNote(k.Context(), name, setOf(run)[name]); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if data, err := s.Note(k.Context(), name); err != nil || !bytes.Equal(data, setOf(run)[name]) {
			return errors.Join(errors.New(name+" is "+string(data)), err)
		}
	}
	return nil
}

func setAppears(k *setKit) {
	s, a, b := k.place.Open(runA), artifact(runA, 0, 1), inFolder(runA, "dt=1/region=eu")
	handles := []runstate.Handle{k.stage(s, a, dataOf(a)), k.stage(s, b, dataOf(b))}
	k.must(s.(stage.Set).Free(k.Context()))
	for range 2 {
		k.must(s.(stage.Set).Ready(k.Context()))
	}
	k.must(k.publish(s, runA, handles...))
	k.shows(nil)
	if _, err := k.place.Open("").Note(k.Context(), runstate.ManifestName(runA)); !errors.Is(err, fs.ErrNotExist) {
		k.Errorf("whoever only looks sees a manifest before the set has appeared: %v", err)
	}
	for _, sink := range []stage.Sink{s, s, k.place.Open(runA)} {
		k.must(sink.(stage.Set).Appear(k.Context()))
		k.shows(setOf(runA, a, b))
		k.must(k.publish(sink, runA, handles...))
		k.must(sink.(stage.Set).Free(k.Context()))
		k.must(sink.(stage.Set).Ready(k.Context()))
		k.must(sink.Sweep(k.Context(), runA, nil))
	}
	if err := s.Abort(k.Context(), handles[0]); !errors.Is(err, stage.ErrPublished) {
		k.Errorf("abort of an artifact of a set that has appeared: %v", err)
	}
	if _, err := k.place.Open("").Note(k.Context(), runstate.ManifestName(runA)); err != nil {
		k.Error(err)
	}
	if err := k.place.Open(runB).(stage.Set).Ready(k.Context()); !errors.Is(err, stage.ErrForeign) {
		k.Errorf("another run's set under the same name: %v", err)
	}
	k.shows(setOf(runA, a, b))
}

func setOfNotes(k *setKit) {
	s := k.place.Open(runA)
	k.must(s.(stage.Set).Ready(k.Context()))
	k.must(k.publish(s, runA))
	k.must(s.(stage.Set).Appear(k.Context()))
	k.shows(setOf(runA))
}

func setTaken(k *setKit) {
	s, a := k.place.Open(runA), artifact(runA, 0, 1)
	h := k.stage(s, a, dataOf(a))
	k.place.Take(true)
	theirs := k.place.Visible()
	set := s.(stage.Set)
	if free, ready := set.Free(k.Context()), set.Ready(k.Context()); !errors.Is(free, stage.ErrForeign) || !errors.Is(ready, stage.ErrForeign) {
		k.Errorf("the name is taken, and %v, %v", free, ready)
	}
	k.place.Take(false)
	k.must(set.Ready(k.Context()))
	k.must(k.publish(s, runA, h))
	k.place.Take(true)
	if err := set.Appear(k.Context()); !errors.Is(err, stage.ErrForeign) {
		k.Errorf("the name is taken, and %v", err)
	}
	k.shows(theirs)
	k.is(s, h, stage.Published)
	k.place.Take(false)
	k.must(set.Appear(k.Context()))
	k.shows(setOf(runA, a))
}

func setBySeveral(k *setKit) {
	s := k.place.Open(runA)
	var artifacts []runstate.Artifact
	var handles []runstate.Handle
	for ckpt := range 4 {
		a := artifact(runA, 0, ckpt+1)
		if ckpt%2 == 1 {
			a.Folder = "dt=1/region=eu"
		}
		artifacts, handles = append(artifacts, a), append(handles, k.stage(s, a, dataOf(a)))
	}
	k.must(s.(stage.Set).Ready(k.Context()))
	var all sync.WaitGroup
	errs := make([]error, 4)
	for i := range errs {
		s := k.place.Open(runA)
		all.Go(func() {
			for range 10 { // as a settler asks again
				if errs[i] = k.publish(s, runA, handles...); errs[i] == nil {
					break
				}
			}
			errs[i] = errors.Join(errs[i], s.(stage.Set).Appear(k.Context()))
		})
	}
	all.Wait()
	k.must(errors.Join(errs...))
	k.shows(setOf(runA, artifacts...))
}

func setAborted(k *setKit) {
	s, a := k.place.Open(runA), artifact(runA, 0, 1)
	h := k.stage(s, a, dataOf(a))
	k.must(s.Sweep(k.Context(), runA, []runstate.Handle{h}))
	k.is(s, h, stage.Staged)
	k.must(s.(stage.Set).Ready(k.Context()))
	k.must(s.Abort(k.Context(), h))
	k.must(s.Sweep(k.Context(), runA, nil))
	k.is(s, h, stage.Gone)
	k.shows(nil)
	if found, err := s.(stage.Finder).Found(k.Context()); err != nil || len(found) > 0 {
		k.Errorf("%v is left, %v", found, err)
	}
	k.must(s.(stage.Set).Ready(k.Context()))
	k.must(k.publish(s, runA, k.stage(s, a, dataOf(a)))) // and the run is given up by a person
	if found, err := s.(stage.Finder).Found(k.Context()); err != nil || len(found) != 1 || found[0].Run != runA || found[0].Bytes != int64(len(dataOf(a))) {
		k.Errorf("%v is found, %v", found, err)
	}
	k.must(s.Sweep(k.Context(), runA, nil))
	k.must(s.Sweep(k.Context(), runA, nil))
	if names, err := s.Visible(k.Context(), runA, stage.AllFolders); err != nil || len(names) > 0 {
		k.Errorf("%v is left, %v", names, err)
	}
	b := artifact(runB, 0, 1) // the name is free for another run
	s = k.place.Open(runB)
	h = k.stage(s, b, dataOf(b))
	k.must(s.(stage.Set).Ready(k.Context()))
	k.must(k.publish(s, runB, h))
	k.must(s.(stage.Set).Appear(k.Context()))
	k.shows(setOf(runB, b))
}

// setsBeside is of two runs that want one name at the same time: they do not meet before the first one has it.
func setsBeside(k *setKit) {
	one, two, a, b := k.place.Open(runA), k.place.Open(runB), artifact(runA, 0, 1), artifact(runB, 0, 1)
	if one.Identity() != two.Identity() || one.Identity() != k.place.Open("").Identity() {
		k.Error("the identity depends on the run")
	}
	h1, h2 := k.stage(one, a, dataOf(a)), k.stage(two, b, dataOf(b))
	k.must(one.(stage.Set).Ready(k.Context()))
	k.must(two.(stage.Set).Ready(k.Context()))
	k.must(k.publish(one, runA, h1))
	k.must(k.publish(two, runB, h2))
	k.must(two.(stage.Set).Appear(k.Context()))
	if err := one.(stage.Set).Appear(k.Context()); !errors.Is(err, stage.ErrForeign) {
		k.Errorf("a second set under one name: %v", err)
	}
	k.shows(setOf(runB, b))
	mark := stage.MarkNote("0123")
	k.must(one.PutNote(k.Context(), mark, []byte("{}")))
	if _, err := two.Note(k.Context(), mark); err != nil {
		k.Errorf("the mark of a key: %v", err)
	}
}

func setVanishes(k *setKit) {
	s, a, b := k.place.Open(runA), artifact(runA, 0, 1), inFolder(runA, "dt=1/region=eu")
	handles := []runstate.Handle{k.stage(s, a, dataOf(a)), k.stage(s, b, dataOf(b))}
	k.must(s.(stage.Set).Ready(k.Context()))
	k.must(k.publish(s, runA, handles...))
	k.must(s.(stage.Set).Appear(k.Context()))
	all := setOf(runA, a, b)
	names := slices.Sorted(maps.Keys(all))
	vanish := func(files []string) error { return k.place.Open("").(stage.Set).Vanish(k.Context(), runA, files) }
	for _, theirs := range []string{"mine", "dt=1/mine", "dt=1/region=eu/mine"} {
		k.place.Mkdir(theirs, true)
		if err := vanish(names); !errors.Is(err, stage.ErrUnlisted) {
			k.Errorf("it has an empty folder %s, and vanish answered %v", theirs, err)
		}
		k.shows(all)
		k.place.Mkdir(theirs, false)
	}
	if err := vanish(names[1:]); !errors.Is(err, stage.ErrUnlisted) {
		k.Errorf("it has a file that is not listed, and vanish answered %v", err)
	}
	k.shows(all)
	for range 2 {
		k.must(vanish(names))
		k.shows(nil)
	}
}
