package webhdfs_test

import (
	"errors"
	"net/http"
	"path"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/webhdfs"
	"github.com/clinkctl/clinkctl/stage/webhdfs/webhdfstest"
)

const newRun = runstate.Token("20261201t013000z00000002")

// swap is a directory published by fakeRun, and one of newRun that is ready to replace it.
type swap struct {
	*cluster
	ns *webhdfstest.Namespace
}

func newSwap(t *testing.T) swap {
	c, ns := fakeCluster(t, webhdfstest.Options{})
	w := swap{c, ns}
	for _, run := range []runstate.Token{fakeRun, newRun} {
		s := w.openSet(run, nil)
		w.ok(s.Ready(t.Context()))
		w.ok(s.PutNote(t.Context(), runstate.ManifestName(run), []byte("{}")))
		if run == fakeRun {
			w.ok(s.Appear(t.Context()))
		}
	}
	return w
}

func (w swap) ok(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

type swapSink interface {
	stage.Sink
	stage.Set
}

// openSet opens the directory. beforeRename, if not nil, runs before the first rename is sent.
func (w swap) openSet(run runstate.Token, beforeRename func()) swapSink {
	var once sync.Once
	at := w.at("set", map[string]any{"retries": 1})
	at.Set = true
	s, err := webhdfs.Backend(w.env(func(next http.RoundTripper) http.RoundTripper {
		return roundTrip(func(r *http.Request) (*http.Response, error) {
			if beforeRename != nil && r.URL.Query().Get("op") == "RENAME" {
				once.Do(beforeRename)
			}
			return next.RoundTrip(r)
		})
	})).Open(w.t.Context(), at.Of(run), true)
	w.ok(err)
	w.t.Cleanup(func() { w.ok(s.Close()) })
	if run == newRun {
		s.(stage.Set).Supersede(fakeRun, []string{runstate.ManifestName(fakeRun)})
	}
	return s.(swapSink)
}

// holdsOnly checks that the run's directory is published and that no other file but the ID exists.
func (w swap) holdsOnly(run runstate.Token) {
	w.t.Helper()
	if files := w.ns.Files(); len(files) != 2 || files[path.Join(w.root, "set", runstate.ManifestName(run))] == nil {
		w.t.Fatalf("want only the output of %s, got %q", run, files)
	}
}

func TestSwapInterruptedAtEveryRequest(t *testing.T) {
	t.Parallel()
	for _, abandon := range []bool{false, true} {
		for n, done := 1, false; !done; n++ {
			w := newSwap(t)
			s := w.openSet(newRun, nil)
			w.ns.Set(webhdfstest.DropRequest, webhdfstest.On{From: n})
			done = s.Appear(t.Context()) == nil
			w.ns.Unset()
			want := newRun
			if abandon {
				if w.visible("set")[runstate.ManifestName(newRun)] == nil {
					want = fakeRun
				}
				w.ok(w.openSet(newRun, nil).Sweep(t.Context(), newRun, nil))
			} else {
				w.ok(w.openSet(newRun, nil).Appear(t.Context()))
			}
			w.holdsOnly(want)
		}
	}
}

func TestStalledSwapKeepsNewOutput(t *testing.T) {
	t.Parallel()
	w := newSwap(t)
	stalled := w.openSet(newRun, func() { w.ok(w.openSet(newRun, nil).Appear(t.Context())) })
	w.ok(stalled.Appear(t.Context()))
	w.holdsOnly(newRun)
}

func TestSwapKeepsFileAddedAtLastMoment(t *testing.T) {
	t.Parallel()
	w := newSwap(t)
	s := w.openSet(newRun, func() { w.ns.Put(path.Join(w.root, "set/theirs"), []byte("theirs")) })
	if err := s.Appear(t.Context()); !errors.Is(err, stage.ErrUnlisted) || len(w.visible("set")) != 2 {
		t.Fatalf("got %v with %q visible, want ErrUnlisted and the old directory", err, w.visible("set"))
	}
	w.remove("set/theirs")
	w.ok(s.Appear(t.Context()))
	w.holdsOnly(newRun)
}
