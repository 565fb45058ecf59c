//go:build integration

package hdfs_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	colinmarc "github.com/colinmarc/hdfs/v2"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/hdfs"
)

// realHDFS is the one that CLINKCTL_TEST_HDFS names, seen from outside, with a folder for one test.
type realHDFS struct {
	t      *testing.T
	client *colinmarc.Client
	node   string // its address
	web    string // of its WebHDFS
	root   string
	worlds atomic.Int64
}

func newRealHDFS(t *testing.T) *realHDFS {
	t.Helper()
	node, web := os.Getenv("CLINKCTL_TEST_HDFS"), os.Getenv("CLINKCTL_TEST_WEBHDFS")
	if node == "" || web == "" {
		t.Fatal(`CLINKCTL_TEST_HDFS and CLINKCTL_TEST_WEBHDFS name no NameNode: eval "$(scripts/services/hdfs start DIR)"`)
	}
	client, err := colinmarc.NewClient(colinmarc.ClientOptions{Addresses: []string{node}, User: "root"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.ServerDefaults(); err != nil { // which it keeps, without a lock, and parallel tests share it
		t.Fatal(err)
	}
	h := &realHDFS{t: t, client: client, node: node, web: web, root: fmt.Sprintf("/c%d-%d", os.Getpid(), time.Now().UnixNano())}
	t.Cleanup(func() {
		if err := errors.Join(client.RemoveAll(h.root), client.Close()); err != nil {
			t.Error(err)
		}
	})
	return h
}

// nativeWorld is a machine whose destination is a folder of a real HDFS, behind a proxy.
type nativeWorld struct {
	harness.HDFS
	proxy *rpcProxy
}

// world makes a machine whose source has six rows, in two artifacts of three.
func (h *realHDFS) world(t *testing.T) *nativeWorld {
	t.Helper()
	to := fmt.Sprintf("%s/%d/out", h.root, h.worlds.Add(1))
	w := &nativeWorld{harness.HDFS{Workspace: harness.NewWorkspace(t), Tree: &realTree{t, h.client, h.web, path.Dir(to)}, To: to}, newRPCProxy(t, h.node)}
	w.Options = map[string]string{"user": "root", "retries": "1", "timeout": "20s", "block_size": "1MiB"}
	return w
}

// job writes the job's file, and gives its path.
func (w *nativeWorld) job() string {
	w.WriteFile("orders.yaml", w.JobAt("hdfs", w.proxy.host()))
	return w.Path("orders.yaml")
}

// TestMain registers clinkctl-hdfs, whose backend has shortened retry delays.
func TestMain(m *testing.M) {
	harness.Main(m, map[string]func(){"clinkctl-hdfs": func() {
		harness.Exec(nativeWiring())
	}})
}

func nativeWiring() wiring.Wiring {
	return harness.Wiring(hdfs.Backend(hdfs.Env{Random: rand.Reader, Sleep: briefly}))
}

// briefly is a pause that takes a part of its time: a real server is asked again when it may have moved on.
func briefly(ctx context.Context, d time.Duration) error { return retry.Sleep(ctx, d/10) }

// call runs a command and waits until none of its requests is in flight.
func (w *nativeWorld) call(args ...string) harness.Result {
	defer w.proxy.quiet()
	return w.Call(nativeWiring(), args...)
}

func (w *nativeWorld) run(args ...string) harness.Result {
	return w.call(append([]string{"run", w.job(), "--progress", "none"}, args...)...)
}

func (w *nativeWorld) resume() harness.Result { return w.call("resume", "--progress", "none") }

// dies lets a process begin that is killed when something is lost.
func (w *nativeWorld) dies(l loss, args ...string) {
	w.T.Helper()
	var p *harness.Process
	started := make(chan struct{})
	l.then = func() {
		<-started
		_ = p.Cmd.Process.Kill() // it may be dead
	}
	w.proxy.set(l)
	p = w.Start("clinkctl-hdfs", args...)
	close(started)
	if e := w.Wait(p); e.Code != -1 {
		w.T.Fatalf("%s was not killed: exit %d: %s", args[0], e.Code, e.Err)
	}
	w.proxy.quiet()
	w.proxy.unset()
}

// realTree is a folder of a real HDFS.
type realTree struct {
	t      *testing.T
	client *colinmarc.Client
	web    string // where its WebHDFS is
	root   string
}

func (r *realTree) walk(see func(name string, is fs.FileInfo)) {
	r.t.Helper()
	err := r.client.Walk(r.root, func(name string, is fs.FileInfo, err error) error {
		if err == nil {
			see(name, is)
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.t.Fatal(err)
	}
}

func hidden(name string) bool { return strings.Contains(name, "/"+stage.Hidden+"/") }

// Files are all files, and the bytes of those that readers see.
func (r *realTree) Files() map[string][]byte {
	r.t.Helper()
	files := map[string][]byte{}
	r.walk(func(name string, is fs.FileInfo) {
		if is.IsDir() {
			return
		}
		files[name] = nil
		if hidden(name) {
			return // it may be open, of a process that was killed
		}
		data, err := r.client.ReadFile(name)
		if err != nil {
			r.t.Fatal(err)
		}
		files[name] = data
	})
	return files
}

// Dirs are all folders.
func (r *realTree) Dirs() []string {
	r.t.Helper()
	var dirs []string
	r.walk(func(name string, is fs.FileInfo) {
		if is.IsDir() {
			dirs = append(dirs, name)
		}
	})
	return dirs
}

// OpenFiles are those that readers see and that are not closed: HDFS gives no checksum of them.
func (r *realTree) OpenFiles() []string {
	r.t.Helper()
	var open []string
	r.walk(func(name string, is fs.FileInfo) {
		if is.IsDir() || hidden(name) {
			return
		}
		answer, err := http.Get("http://" + r.web + "/webhdfs/v1" + name + "?op=GETFILECHECKSUM&user.name=root")
		if err != nil {
			r.t.Fatal(err)
		}
		said, err := io.ReadAll(answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			r.t.Fatal(err)
		}
		if answer.StatusCode != http.StatusOK {
			open = append(open, fmt.Sprintf("%s: %s", name, said))
		}
	})
	return open
}
