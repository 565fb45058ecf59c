package stagetest

import (
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

var folderLaws = []law{
	{name: "files of one name in several folders", check: folders},
	{name: "files of one checkpoint", check: parts},
	{name: "folders of odd values", check: oddFolders},
	{name: "publish twice into a folder is once", check: publishTwiceInFolder},
	{name: "settlers publishing into a new folder at once", check: settlersInFolder},
	{name: "foreign object in a folder", check: foreignInFolder},
	{name: "sweep keeps live handles in folders", check: sweepFolders},
	{name: "visible finds folders", check: visibleInFolders},
}

// inFolder is an artifact that differs from others by its folder alone.
func inFolder(run runstate.Token, folder string) runstate.Artifact {
	a := artifact(run, 0, 1)
	a.Folder = folder
	return a
}

func folders(k *kit) {
	s := k.Open()
	here, there, none := inFolder(runA, "dt=1/region=eu"), inFolder(runA, "dt=2/region=eu"), inFolder(runA, "")
	hh, ht, hn := k.stage(s, here, dataOf(here)), k.stage(s, there, dataOf(there)), k.stage(s, none, dataOf(none))
	k.sees(nil)
	k.stages(3)
	k.must(s.Publish(k.Context(), hh))
	k.sees(seen(here))
	k.is(s, ht, stage.Staged)
	k.is(s, hn, stage.Staged)
	k.must(s.Abort(k.Context(), ht))
	k.is(s, ht, stage.Gone)
	k.must(k.Open().Publish(k.Context(), hn))
	k.is(s, hh, stage.Published)
	k.sees(seen(here, none))
	k.stages(0)
}

func parts(k *kit) {
	s := k.Open()
	var all []runstate.Artifact
	var handles []runstate.Handle
	for part := range 3 {
		a := inFolder(runA, "dt=1")
		a.Part = part + 1
		all, handles = append(all, a), append(handles, k.stage(s, a, dataOf(a)))
	}
	for _, h := range handles {
		k.is(s, h, stage.Staged)
		k.must(s.Publish(k.Context(), h))
	}
	k.sees(seen(all...))
	k.stages(0)
}

func oddFolders(k *kit) {
	s := k.Open()
	var all []runstate.Artifact
	for _, value := range []string{"", "a b", "größe ☃", `100%25 "*"/^:\'`, "a\nb\x00", "-", "..", "x.parquet", "{?}[#]&;|~$+,=", " "} {
		a := inFolder(runA, string(runstate.AppendFolder(nil, "Ort & Zeit", []byte(value))))
		k.must(s.Publish(k.Context(), k.stage(s, a, dataOf(a))))
		all = append(all, a)
	}
	k.sees(seen(all...))
	k.stages(0)
}

func publishTwiceInFolder(k *kit) {
	s, a := k.Open(), inFolder(runA, "dt=1")
	h := k.stage(s, a, dataOf(a))
	for _, sink := range []stage.Sink{s, s, k.Open()} {
		k.must(sink.Publish(k.Context(), h))
		k.is(sink, h, stage.Published)
		if err := sink.Abort(k.Context(), h); !errors.Is(err, stage.ErrPublished) {
			k.Errorf("abort of a published artifact: %v", err)
		}
	}
	k.sees(seen(a))
	k.stages(0)
}

func settlersInFolder(k *kit) {
	sinks := k.openSettlers()
	var published []runstate.Artifact
	for round := range rounds {
		a := inFolder(runA, "dt="+string(rune('a'+round))+"/region=eu")
		h := k.stage(sinks[0], a, dataOf(a))
		for _, got := range k.settle(sinks, h, func(int) []string { return []string{"publish", "inspect"} }) {
			if got.err != nil || got.verb == "inspect" && got.state != stage.Published {
				k.Errorf("%s among publishers answers %s, %v", got.verb, got.state, got.err)
			}
		}
		published = append(published, a)
	}
	k.sees(seen(published...))
	k.stages(0)
}

func foreignInFolder(k *kit) {
	s, a := k.Open(), inFolder(runA, "dt=1")
	h := k.stage(s, a, dataOf(a))
	k.Plant(a.Name(), []byte("theirs"))
	k.is(s, h, stage.Foreign)
	if err := s.Publish(k.Context(), h); !errors.Is(err, stage.ErrForeign) {
		k.Errorf("publish over a foreign object: %v", err)
	}
	k.must(s.Abort(k.Context(), h))
	k.sees(map[string][]byte{a.Name(): []byte("theirs")})
	k.stages(0)
}

func sweepFolders(k *kit) {
	s := k.Open()
	live, orphan, other := inFolder(runA, "dt=1"), inFolder(runA, "dt=2"), inFolder(runB, "dt=2")
	hl, ho, hb := k.stage(s, live, dataOf(live)), k.stage(s, orphan, dataOf(orphan)), k.stage(s, other, dataOf(other))
	k.must(s.Sweep(k.Context(), runA, []runstate.Handle{hl}))
	k.is(s, hl, stage.Staged)
	k.is(s, ho, stage.Gone)
	k.is(s, hb, stage.Staged)
	k.must(s.Publish(k.Context(), hl))
	k.must(s.Sweep(k.Context(), runA, nil))
	k.sees(seen(live))
	k.stages(1)
}

func visibleInFolders(k *kit) {
	s := k.Open()
	all := map[string]bool{}
	for _, folder := range []string{"", "dt=1/region=eu", "dt=1/region=us", "dt=2/region=eu"} {
		for _, run := range []runstate.Token{runA, runB} {
			a := inFolder(run, folder)
			k.must(s.Publish(k.Context(), k.stage(s, a, dataOf(a))))
			all[a.Name()] = run == runA
		}
	}
	k.Plant("dt=1/notes.txt", []byte("theirs"))
	k.Plant("dt=3", []byte("a file"))
	for pattern, folders := range map[string][]string{
		"":               {""},
		"dt=1/region=eu": {"dt=1/region=eu"},
		"dt=1/region=*":  {"dt=1/region=eu", "dt=1/region=us"},
		"dt=*/region=eu": {"dt=1/region=eu", "dt=2/region=eu"},
		"dt=9/region=*":  nil,
		"dt=3/region=*":  nil,
		stage.AllFolders: {"", "dt=1/region=eu", "dt=1/region=us", "dt=2/region=eu"},
	} {
		got, err := s.Visible(k.Context(), runA, pattern)
		k.must(err)
		for _, folder := range folders {
			if name := inFolder(runA, folder).Name(); !slices.Contains(got, name) {
				k.Errorf("%q: %s is not among %q", pattern, name, got)
			}
		}
		if slices.ContainsFunc(got, func(name string) bool { return !all[name] }) || !slices.IsSorted(got) {
			k.Errorf("%q: %q, of %q", pattern, got, slices.Sorted(maps.Keys(all)))
		}
	}
}
