package stagetest

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

var removeLaws = []law{
	{name: "manifests are listed", check: removeLists},
	{name: "what is published is described and removed", check: removeRemoves},
	{name: "nothing else is removed", check: removeRefuses},
}

func removeLists(k *kit) {
	s := k.Open()
	remover := s.(stage.Directory)
	if names, err := remover.Manifests(k.Context()); err != nil || len(names) > 0 {
		k.Errorf("an empty destination has the manifests %q, %v", names, err)
	}
	want := []string{stage.ForgetNote(runA), runstate.ManifestName(runA), runstate.ManifestName(runB)}
	for _, name := range append(want, stage.ForgottenNote(runB), stage.MarkNote("a"), "_SUCCESS") {
		k.must(s.PutNote(k.Context(), name, []byte("{}")))
	}
	a := artifact(runA, 0, 1)
	k.must(s.Publish(k.Context(), k.stage(s, a, dataOf(a))))
	names, err := remover.Manifests(k.Context())
	slices.Sort(names)
	slices.Sort(want)
	if err != nil || !slices.Equal(names, want) {
		k.Errorf("%q are listed and not %q, %v", names, want, err)
	}
}

func removeRemoves(k *kit) {
	s := k.Open()
	remover := s.(stage.Directory)
	a, b, manifest := inFolder(runA, "dt=1/region=eu"), artifact(runA, 0, 2), runstate.ManifestName(runA)
	h := k.stage(s, a, dataOf(a))
	k.must(s.Publish(k.Context(), h))
	k.must(s.Publish(k.Context(), k.stage(s, b, dataOf(b))))
	k.must(s.PutNote(k.Context(), manifest, []byte("{}")))
	is, err := remover.File(k.Context(), a.Name())
	k.must(err)
	of, err := remover.File(k.Context(), manifest)
	k.must(err)
	if is.Bytes != int64(len(dataOf(a))) || of.Bytes != 2 || is.ModTime.After(of.ModTime) || time.Since(is.ModTime).Abs() > 20*365*24*time.Hour {
		k.Errorf("the artifact is %+v, and the manifest, which came later, %+v", is, of)
	}
	for range 2 {
		for _, name := range []string{manifest, a.Name()} {
			k.must(remover.Remove(k.Context(), name))
			if _, err := remover.File(k.Context(), name); !errors.Is(err, fs.ErrNotExist) {
				k.Errorf("%s was removed: %v", name, err)
			}
		}
	}
	k.is(k.Open(), h, stage.Gone)
	k.sees(seen(b))
}

func removeRefuses(k *kit) {
	s := k.Open()
	remover := s.(stage.Directory)
	k.Plant("notes.txt", []byte("theirs"))
	a := artifact(runA, 0, 1)
	h := k.stage(s, a, dataOf(a))
	for _, name := range []string{"", ".", "..", "/", "../notes.txt", "a/notes.txt", stage.Hidden, stage.Hidden + "/" + string(runA),
		stage.Hidden + "/" + string(runA) + "/" + a.Name(), "../" + a.Name(), "/" + a.Name(), "a/../" + a.Name()} {
		if err := remover.Remove(k.Context(), name); err == nil {
			k.Errorf("%q is removed", name)
		}
	}
	k.is(s, h, stage.Staged)
	k.sees(map[string][]byte{"notes.txt": []byte("theirs")})
}
