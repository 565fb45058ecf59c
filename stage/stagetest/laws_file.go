package stagetest

import (
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// fileLaws are of artifacts that are published under another name than their own.
var fileLaws = []law{
	{name: "one file is published under its own name", check: filePublished},
	{name: "one file never replaces another", check: fileTaken},
	{name: "one file of two runs is that of the first", check: fileOfTwoRuns},
	{name: "one file with the same bytes is not ours", check: fileTwin},
	{name: "one file is aborted", check: fileAborted},
	{name: "a name that leads elsewhere is refused", check: fileElsewhere},
	{name: "one file has an identity of its own", check: fileIdentity},
	{name: "one file whose name is taken is refused before it is staged", check: fileProbed},
}

const fileName = "orders, 50%.csv"

// oneFile is an artifact that is published as fileName.
func oneFile(run runstate.Token) runstate.Artifact {
	a := artifact(run, 0, 1)
	a.As = fileName
	return a
}

func filePublished(k *kit) {
	a := oneFile(runA)
	h := k.stage(k.Open(), a, dataOf(a))
	if h.Name != a.Name() || h.As != fileName || h.Final() != fileName {
		k.Errorf("the handle is named %q, as %q", h.Name, h.As)
	}
	k.sees(nil)
	for range 2 {
		s := k.Open()
		k.must(s.Publish(k.Context(), h))
		k.is(s, h, stage.Published)
		k.sees(map[string][]byte{fileName: dataOf(a)})
		k.stages(0)
		if err := s.Abort(k.Context(), h); !errors.Is(err, stage.ErrPublished) {
			k.Errorf("a published file was aborted: %v", err)
		}
	}
	if names, err := k.Open().Visible(k.Context(), runA, ""); err != nil || slices.Contains(names, fileName) {
		k.Errorf("a name without a run's token is told to be one's: %q, %v", names, err)
	}
}

func fileTaken(k *kit) {
	s, a := k.Open(), oneFile(runA)
	h := k.stage(s, a, dataOf(a))
	k.Plant(fileName, []byte("the partner's own"))
	if err := s.Publish(k.Context(), h); !errors.Is(err, stage.ErrForeign) {
		k.Errorf("publish answered %v", err)
	}
	k.is(s, h, stage.Foreign)
	k.sees(map[string][]byte{fileName: []byte("the partner's own")})
	k.must(s.Abort(k.Context(), h))
	k.sees(map[string][]byte{fileName: []byte("the partner's own")})
	k.stages(0)
}

func fileTwin(k *kit) {
	s, a := k.Open(), oneFile(runA)
	h := k.stage(s, a, dataOf(a))
	k.Plant(fileName, dataOf(a))
	k.is(s, h, stage.Foreign)
	k.must(s.Abort(k.Context(), h))
	k.sees(map[string][]byte{fileName: dataOf(a)})
	k.stages(0)
}

func fileOfTwoRuns(k *kit) {
	s, a, b := k.Open(), oneFile(runA), oneFile(runB)
	ha, hb := k.stage(s, a, dataOf(a)), k.stage(k.Open(), b, dataOf(b))
	k.must(s.Publish(k.Context(), hb))
	if err := s.Publish(k.Context(), ha); !errors.Is(err, stage.ErrForeign) {
		k.Errorf("publish answered %v", err)
	}
	k.is(s, ha, stage.Foreign)
	k.is(s, hb, stage.Published)
	k.sees(map[string][]byte{fileName: dataOf(b)})
}

func fileAborted(k *kit) {
	s, a := k.Open(), oneFile(runA)
	h := k.stage(s, a, dataOf(a))
	k.must(s.Abort(k.Context(), h))
	k.is(s, h, stage.Gone)
	k.sees(nil)
	k.stages(0)
}

func fileElsewhere(k *kit) {
	s, a := k.Open(), oneFile(runA)
	h := k.stage(s, a, dataOf(a))
	for _, as := range []string{"../orders.csv", "sub/orders.csv", "..", ".", stage.Hidden, runstate.ManifestName(runA), artifact(runB, 0, 1).Name()} {
		moved := h
		moved.As = as
		if err := s.Publish(k.Context(), moved); err == nil {
			k.Errorf("it was published as %q", as)
		}
	}
	k.sees(nil)
	k.is(s, h, stage.Staged)
}

func fileIdentity(k *kit) {
	folder, s := k.Open(), k.OpenFile(fileName)
	if s.Identity() == folder.Identity() || s.Identity() == k.OpenFile("b.csv").Identity() || stage.FolderOf(s.Identity()) != folder.Identity() {
		k.Errorf("the file is %s, and its folder %s", s.Identity(), folder.Identity())
	}
}

func fileProbed(k *kit) {
	k.must(probe(k, k.OpenFile(fileName)))
	k.Plant(fileName, []byte("the partner's own"))
	if err := probe(k, k.OpenFile(fileName)); !errors.Is(err, stage.ErrRefused) {
		k.Errorf("a name that is taken is answered with %v", err)
	}
	k.must(probe(k, k.OpenFile("b.csv")))
	k.must(probe(k, k.Open()))
	k.sees(map[string][]byte{fileName: []byte("the partner's own")})
}

func probe(k *kit, s stage.Sink) error { return s.(stage.Prober).Probe(k.Context(), runA) }
