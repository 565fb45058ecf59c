//go:build integration

package hdfs_test

import (
	"bytes"
	"flag"
	"fmt"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// The connection to a real NameNode is lost, or the process dies, at each request of a run and of what follows it: before the
// request is passed on, or when it is done and not answered. In the end every row is published once. What may be left is what
// noteFoldersOnly says.

var longStep = flag.Int("step", 1, "with -long, the distance between the requests that get a fault")

// step is the step of a sweep: a point takes a quarter of a second, and there are 3,000. -long takes all of them, and -short
// a few, where they are to show races.
func step() int {
	switch {
	case *harness.Long:
		return *longStep
	case testing.Short():
		return 101
	}
	return 37
}

// points are what is lost at requests 1 to n: there and from there on, or only there. Each way begins elsewhere, so that what one
// leaves out another one has.
func points(n int, ways ...loss) []loss {
	var all []loss
	for k, l := range ways {
		for l.from = 1 + k*step()/len(ways); l.from <= n; l.from += step() {
			all = append(all, l)
		}
	}
	return all
}

func losing() []loss { return []loss{{}, {done: true}, {once: true}, {done: true, once: true}} }

func (l loss) String() string { return fmt.Sprintf("%d done %t once %t", l.from, l.done, l.once) }

// ends carries the run to its end after whatever has happened to it. gone says that even a probe may be left.
func (w *nativeWorld) ends(e harness.Result, gone bool) {
	w.T.Helper()
	begun := len(w.RunDirs()) > 0
	w.T.Logf("exit %d, begun %t", e.Code, begun)
	switch {
	case e.Code == 3:
		e.Exits(3, w.ResumeCommand())
		w.resume().Exits(0, "")
	case e.Code == 1 && begun, e.Code != 0 && e.Code != 1:
		w.T.Fatalf("%s: exit %d with %d runs begun: %s", e.Args[0], e.Code, len(w.RunDirs()), e.Err)
	}
	w.run("--key", "k").Exits(0, "")
	w.AssertPublished()
	w.AssertOnlyTempDirs(!begun && gone)
}

// wasLost ends what is lost, which must have been something. Of two runs that go well one may need a request more.
func (w *nativeWorld) wasLost() {
	w.T.Helper()
	if !w.proxy.unset() {
		w.T.Fatal("nothing was lost")
	}
}

func TestLostConnectionInRun(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	clean := h.world(t)
	n := clean.proxy.requests(func() { clean.run("--key", "k").Exits(0, "") })
	t.Logf("%d requests", n)
	for _, l := range points(n, losing()...) {
		t.Run(l.String(), func(t *testing.T) {
			t.Parallel()
			w := h.world(t)
			w.proxy.set(l)
			e := w.run("--key", "k")
			w.wasLost()
			w.ends(e, true)
		})
	}
}

// Where calls are tried again, one that is lost is no matter, also where it was done and the next try meets what it did.
func TestLostAndTriedAgain(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	clean := h.world(t)
	n := clean.proxy.requests(func() { clean.run("--key", "k").Exits(0, "") })
	t.Logf("%d requests", n)
	for _, l := range points(n, loss{once: true}, loss{done: true, once: true}) {
		t.Run(l.String(), func(t *testing.T) {
			t.Parallel()
			w := h.world(t)
			w.Options["retries"] = "3"
			w.proxy.set(l)
			w.run("--key", "k").Exits(0, "")
			w.wasLost()
			w.AssertExactlyOnce()
		})
	}
}

// naming are requests that have all of these texts.
func naming(texts ...string) func([]byte) bool {
	return func(request []byte) bool {
		for _, text := range texts {
			if !bytes.Contains(request, []byte(text)) {
				return false
			}
		}
		return true
	}
}

// leave makes a run that is left open by what is lost.
func (w *nativeWorld) leave(l loss) {
	w.T.Helper()
	l.from = 1
	w.proxy.set(l)
	w.run("--key", "k").Exits(3, w.ResumeCommand())
	w.wasLost()
}

// nativeStops are moments in which a run was left, and a further one carries it on.
func nativeStops() map[string]func(w *nativeWorld) {
	rename, second := naming("rename2", "/sub0-"), naming("rename2", "-000002.")
	return map[string]func(w *nativeWorld){
		"one unit prepared": func(w *nativeWorld) {
			w.leave(loss{of: naming("create", "-000002.")})
			w.AssertFiles(0, 1)
		},
		"decided": func(w *nativeWorld) {
			w.leave(loss{of: rename})
			w.AssertFiles(0, 2)
			w.AssertOutstanding(2)
		},
		"one published": func(w *nativeWorld) {
			// The files are published concurrently, so cutting the connection can interrupt both.
			for range 10 {
				if w.leave(loss{of: second}); len(w.State().Outstanding()) == 1 {
					break
				}
			}
			w.AssertFiles(1, 1)
			w.AssertOutstanding(1)
		},
		"published and not journaled": func(w *nativeWorld) {
			w.WriteSource(3, 3, 8)
			renamed := false
			w.leave(loss{done: true, of: func(request []byte) bool {
				renamed = renamed || rename(request)
				return renamed && bytes.Contains(request, []byte("/sub0-"))
			}})
			w.AssertFiles(1, 0)
			w.AssertOutstanding(1)
		},
	}
}

func TestLostConnectionInResume(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	for name, stop := range nativeStops() {
		clean := h.world(t)
		stop(clean)
		n := clean.proxy.requests(func() { clean.resume().Exits(0, "") })
		t.Logf("%s: %d requests", name, n)
		for _, l := range points(n, losing()...) {
			t.Run(name+" "+l.String(), func(t *testing.T) {
				t.Parallel()
				w := h.world(t)
				stop(w)
				w.proxy.set(l)
				e := w.resume()
				w.wasLost()
				w.ends(e, false)
			})
		}
	}
}

func TestDyingInRun(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	count := func() int {
		clean := h.world(t)
		return clean.proxy.requests(func() { clean.run("--key", "k").Exits(0, "") })
	}
	n := min(count(), count(), count()) // the number varies, and every run must reach the last point
	t.Logf("%d requests", n)
	for _, l := range points(n, loss{}, loss{done: true}) {
		t.Run(l.String(), func(t *testing.T) {
			t.Parallel()
			w := h.world(t)
			w.dies(l, "run", w.job(), "--key", "k", "--progress", "none")
			w.endsAfterDeath()
		})
	}
}

// endsAfterDeath carries the run of a process that was killed to its end.
func (w *nativeWorld) endsAfterDeath() {
	w.T.Helper()
	begun := len(w.RunDirs()) > 0
	w.resume().Exits(0, "")
	w.run("--key", "k").Exits(0, "")
	w.AssertPublished()
	w.AssertOnlyTempDirs(!begun)
}

func TestDyingInResume(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	for name, stop := range nativeStops() {
		clean := h.world(t)
		stop(clean)
		n := clean.proxy.requests(func() { clean.resume().Exits(0, "") })
		t.Logf("%s: %d requests", name, n)
		for _, l := range points(n, loss{}, loss{done: true}) {
			t.Run(name+" "+l.String(), func(t *testing.T) {
				t.Parallel()
				w := h.world(t)
				stop(w)
				w.dies(l, "resume", "--progress", "none")
				w.endsAfterDeath()
			})
		}
	}
}
