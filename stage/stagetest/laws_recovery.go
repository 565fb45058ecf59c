package stagetest

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

var recoveryLaws = []law{
	{name: "rebuilt artifact satisfies both handles", check: func(k *kit) { rebuild(k, artifact(runA, 0, 1)) }},
	{name: "rebuilt artifact can have other bytes", check: rebuildLonger},
	{name: "rebuilt single file satisfies both handles", check: func(k *kit) { rebuild(k, oneFile(runA)) }},
	{name: "lost ID is recovered from the marks", check: lostID, needs: func(p Place) bool { return p.RemoveID != nil }},
}

// rebuild follows the coordinator's steps. The mark keeps the lost handle, so a process that
// recovers from the mark must find that handle published.
func rebuild(k *kit, a runstate.Artifact) {
	data := dataOf(a)
	lost := k.stage(k.Open(), a, data)
	k.Unstage(lost)
	s := k.Open()
	k.is(s, lost, stage.Gone)

	a.Attempt++
	if r, ok := s.(stage.Restager); ok {
		k.Create = func(_ stage.Sink, a runstate.Artifact) (stage.ByteWriter, error) {
			return r.Restage(k.Context(), a, lost)
		}
	}
	rebuilt := k.stage(s, a, data)
	k.must(s.Abort(k.Context(), lost))
	k.is(s, rebuilt, stage.Staged)
	k.sees(nil)

	k.must(s.Publish(k.Context(), rebuilt))
	other := k.Open()
	for _, h := range []runstate.Handle{lost, rebuilt} {
		k.is(other, h, stage.Published)
		k.must(other.Publish(k.Context(), h))
	}
	k.sees(map[string][]byte{lost.Final(): data})
	k.stages(0)
}

// rebuildLonger stages a copy as another release would. A process that still has the lost handle
// publishes and aborts it before it adopts the copy.
func rebuildLonger(k *kit) {
	a := artifact(runA, 0, 1)
	lost := k.stage(k.Open(), a, dataOf(a))
	k.Unstage(lost)
	s := k.Open()

	a.Attempt++
	if r, ok := s.(stage.Restager); ok {
		k.Create = func(_ stage.Sink, a runstate.Artifact) (stage.ByteWriter, error) {
			return r.Restage(k.Context(), a, lost)
		}
	}
	longer := bytes.Repeat(dataOf(a), 2)
	rebuilt := k.stage(s, a, longer)
	k.must(s.Abort(k.Context(), lost))
	k.must(s.Publish(k.Context(), rebuilt))

	other := k.Open()
	_ = other.Publish(k.Context(), lost) // only the inspection counts
	if e, err := other.Inspect(k.Context(), lost); err != nil || e.State == stage.Staged {
		k.Errorf("inspect the lost handle: %+v, %v", e, err)
	}
	if err := other.Abort(k.Context(), lost); !errors.Is(err, stage.ErrPublished) {
		k.must(err)
	}

	k.must(other.Publish(k.Context(), rebuilt))
	k.is(other, rebuilt, stage.Published)
	k.sees(map[string][]byte{lost.Final(): longer})
}

// Mark names depend on the identity, so a new ID would export every committed key again.
func lostID(k *kit) {
	s, a := k.Open(), artifact(runB, 0, 1)
	h := k.stage(s, a, dataOf(a))
	name := stage.MarkNote("0123456789abcdef0123456789abcdef")
	mark := fmt.Appendf(nil, `{"clinkctl_mark":2,"run":%q,"identity":%q}`, runA, s.Identity())
	k.must(s.PutNote(k.Context(), name, mark))
	k.RemoveID()

	reopened := k.Open()
	if reopened.Identity() != s.Identity() {
		k.Fatalf("identity = %s, want %s", reopened.Identity(), s.Identity())
	}
	if got, err := reopened.Note(k.Context(), name); err != nil || !bytes.Equal(got, mark) {
		k.Errorf("mark = %q, %v", got, err)
	}
	k.must(reopened.Publish(k.Context(), h))
	k.sees(seen(a))
}
