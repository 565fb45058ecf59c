package stagetest

import (
	"errors"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// swapLaw publishes runB's directory and stages runA's replacement, if the backend is a Swapper.
func swapLaw(check func(k *swapKit)) func(k *setKit) {
	return func(set *setKit) {
		s, b := set.place.Open(runB), inFolder(runB, "dt=1")
		if _, ok := s.(stage.Set); !ok {
			return
		}
		a := artifact(runA, 0, 1)
		k := &swapKit{setKit: set, before: setOf(runB, b), after: setOf(runA, a)}
		h := k.stage(s, b, dataOf(b))
		k.must(s.(stage.Set).Ready(k.Context()))
		k.must(k.commit(s, runB, h))

		s = k.open()
		k.must(s.(stage.Set).Free(k.Context()))
		k.handle = k.stage(s, a, dataOf(a))
		k.must(s.(stage.Set).Ready(k.Context()))
		check(k)
	}
}

type swapKit struct {
	*setKit
	before, after map[string][]byte
	handle        runstate.Handle
}

func (k *swapKit) open() stage.Sink {
	s := k.place.Open(runA)
	s.(stage.Set).Supersede(runB, slices.Sorted(maps.Keys(k.before)))
	return s
}

func (k *swapKit) commit(s stage.Sink, run runstate.Token, h runstate.Handle) error {
	if err := k.publish(s, run, h); err != nil {
		return err
	}
	return s.(stage.Set).Appear(k.Context())
}

func swapHappensOnce(k *swapKit) {
	k.must(k.publish(k.open(), runA, k.handle))
	k.shows(k.before)
	var processes errgroup.Group
	for _, s := range []stage.Sink{k.open(), k.open(), k.open(), k.open()} {
		processes.Go(func() error { return k.commit(s, runA, k.handle) })
	}
	k.must(processes.Wait())
	k.shows(k.after)
	k.must(k.commit(k.open(), runA, k.handle))
	k.must(k.open().Sweep(k.Context(), runA, nil))
	k.shows(k.after)
}

func swapKeepsUnlisted(k *swapKit) {
	s := k.open()
	k.place.Mkdir("theirs", true)
	for _, err := range []error{s.(stage.Set).Free(k.Context()), s.(stage.Set).Ready(k.Context()), k.commit(s, runA, k.handle)} {
		if !errors.Is(err, stage.ErrUnlisted) {
			k.Errorf("got %v, want ErrUnlisted", err)
		}
	}
	k.place.Mkdir("theirs", false)
	k.shows(k.before)
	k.must(k.commit(s, runA, k.handle))
	k.shows(k.after)
}

func swapAborted(k *swapKit) {
	s := k.open()
	k.must(s.Abort(k.Context(), k.handle))
	k.must(s.Sweep(k.Context(), runA, nil))
	k.shows(k.before)
}
