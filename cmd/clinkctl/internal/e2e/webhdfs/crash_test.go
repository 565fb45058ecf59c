package webhdfs_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/runstate"
	hdfs "github.com/clinkctl/clinkctl/stage/webhdfs/webhdfstest"
)

// The connection is lost, or the process dies, at each request of a run and of what follows it. In the end every row is
// published once. A process that is killed may leave the folder of a note that it was writing, and nothing else.

// requests counts the requests of something that goes well.
func (w *hdfsWorld) requests(do func()) int {
	before := len(w.ns.Requests())
	do()
	return len(w.ns.Requests()) - before
}

// ends carries the run to its end after whatever has happened to it.
func (w *hdfsWorld) ends(e harness.Result, gone bool) {
	w.T.Helper()
	if e.Code != 0 && e.Code != 1 && e.Code != 3 {
		w.T.Fatalf("%s: exit %d: %s", e.Args[0], e.Code, e.Err)
	}
	begun := len(w.RunDirs()) > 0
	w.ns.Unset()
	w.run("--key", "k").Exits(0, "")
	w.AssertPublished()
	w.AssertOnlyTempDirs(!begun && gone)
}

func TestLostConnectionInRun(t *testing.T) {
	t.Parallel()
	clean := newHDFSWorld(t)
	clean.WriteSource(3, 3, 8)
	n := clean.requests(func() { clean.run("--key", "k").Exits(0, "") })
	for _, i := range harness.Sample(t, n, 1) {
		for k, c := range []struct {
			sw    hdfs.Switch
			times int // 0: the network is gone from then on
		}{{hdfs.DropRequest, 0}, {hdfs.DropReplyAfter, 1}} {
			if i%2 != k {
				continue // for speed, one at each
			}
			t.Run(fmt.Sprint(c.sw, i), func(t *testing.T) {
				t.Parallel()
				w := newHDFSWorld(t)
				w.WriteSource(3, 3, 8)
				w.Options["retries"] = "1"
				w.set(c.sw, hdfs.On{From: i, Times: c.times})
				w.ends(w.run("--key", "k"), c.times == 0)
			})
		}
	}
}

func TestLostConnectionInResume(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*hdfsWorld){"decided": (*hdfsWorld).decided, "published": (*hdfsWorld).published} {
		clean := newHDFSWorld(t)
		stop(clean)
		n := clean.requests(func() { clean.resume().Exits(0, "") })
		for _, i := range harness.Sample(t, n, 3, name) {
			t.Run(fmt.Sprint(name, i), func(t *testing.T) {
				t.Parallel()
				w := newHDFSWorld(t)
				stop(w)
				w.Options["retries"] = "1"
				w.set([]hdfs.Switch{hdfs.DropRequest, hdfs.DropReplyAfter}[i%2], hdfs.On{From: i, Times: i % 2})
				if e := w.resume(); e.Code != 0 {
					e.Exits(3, w.ResumeCommand())
				}
				w.ns.Unset()
				w.resume().Exits(0, "")
				w.AssertPublished()
				w.AssertOnlyTempDirs(false)
			})
		}
	}
}

// dies is a process that is killed when its n-th request comes: before it is answered, or after that was done.
func (w *hdfsWorld) dies(n int, done bool, args ...string) harness.Result {
	var seen atomic.Int64
	var p atomic.Pointer[harness.Process]
	started := make(chan struct{})
	kill := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		<-started
		if seen.Add(1) < int64(n) {
			w.node.ServeHTTP(rw, r)
			return
		}
		if done {
			w.node.ServeHTTP(httptest.NewRecorder(), r)
		}
		_ = p.Load().Cmd.Process.Kill() // it may be dead
		panic(http.ErrAbortHandler)
	})
	w.handle.Store(&kill)
	p.Store(w.start(args...))
	close(started)
	e := w.Wait(p.Load())
	w.handle.Store(nil)
	return e
}

func TestDyingInRun(t *testing.T) {
	t.Parallel()
	clean := newHDFSWorld(t)
	n := clean.requests(func() { clean.run().Exits(0, "") })
	for _, i := range harness.Sample(t, n, 5) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			w := newHDFSWorld(t)
			if e := w.dies(i, i%2 == 0, "run", w.job(), "--progress", "none"); e.Code != -1 {
				t.Fatalf("it was not killed: exit %d", e.Code)
			}
			begun := len(w.RunDirs()) > 0
			w.run().Exits(0, "")
			w.AssertPublished()
			w.AssertOnlyTempDirs(!begun)
		})
	}
}

// What is read from HDFS is what was written there, over connections that break.
func TestSource(t *testing.T) {
	t.Parallel()
	w := newHDFSWorld(t)
	w.WriteSource(3000, 3000, 400)
	w.ns.Put("/in/a.csv", []byte(w.ReadFile("orders.csv")))
	for _, hidden := range []string{"/in/.b.csv", "/in/.clinkctl/d.csv"} {
		w.ns.Put(hidden, []byte("other\n1\n"))
	}
	breaks := 0
	w.around = func(next http.RoundTripper) http.RoundTripper {
		return harness.NoKeepAlive(harness.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			answer, err := next.RoundTrip(r)
			if err == nil && r.URL.Query().Get("op") == "OPEN" && strings.Contains(r.URL.Path, "/in/") && r.URL.Query().Get("datanode") == "true" {
				breaks++
				answer.Body = http.MaxBytesReader(nil, answer.Body, 300<<10)
			}
			return answer, err
		}))
	}
	w.fromHDFS("/in/*.csv").Exits(0, "")
	w.AssertExactlyOnce()
	if breaks < 4 {
		t.Errorf("%d answers", breaks)
	}
}

// fromHDFS runs the job with a source at the same HDFS.
func (w *hdfsWorld) fromHDFS(at string) harness.Result {
	w.T.Helper()
	w.job()
	text := strings.Replace(w.ReadFile("orders.yaml"), fmt.Sprintf("source: {path: %q}", w.Path("orders.csv")), "source: {path: \"webhdfs://"+w.host()+at+"\"}", 1)
	w.WriteFile("orders.yaml", text)
	return w.call("run", w.Path("orders.yaml"), "--progress", "none")
}

// A file that is replaced by an equal one while it is read is another file: no row of it is published.
func TestSourceChanges(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(was []byte) []byte{
		"appended": func(was []byte) []byte { return append(was, "7,late\n"...) },
		"replaced": func(was []byte) []byte { return was },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHDFSWorld(t)
			w.WriteSource(3000, 1000, 400)
			data, err := os.ReadFile(w.Path("orders.csv"))
			if err != nil {
				t.Fatal(err)
			}
			w.ns.Put("/in/a.csv", data)
			reads := 0
			w.around = func(next http.RoundTripper) http.RoundTripper {
				return harness.NoKeepAlive(harness.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
					answer, err := next.RoundTrip(r)
					if err == nil && r.URL.Query().Get("op") == "OPEN" && strings.Contains(r.URL.Path, "/in/") && r.URL.Query().Get("datanode") == "true" {
						if reads++; r.URL.Query().Get("offset") == "0" && reads > 1 { // it is read for columns first
							w.ns.Put("/in/a.csv", change(data))
						}
						answer.Body = http.MaxBytesReader(nil, answer.Body, 500<<10)
					}
					return answer, err
				}))
			}
			if e := w.fromHDFS("/in/a.csv"); e.Code != 4 && e.Code != 65 {
				t.Errorf("exit %d: %s", e.Code, e.Err)
			}
			for _, name := range w.Names() {
				if _, err := runstate.ParseName(path.Base(name)); err == nil {
					t.Errorf("%s is published", name)
				}
			}
		})
	}
}
