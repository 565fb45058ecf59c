//go:build integration && !slim && unix

package temporal_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/awstest"
)

// Child processes do not inherit the CLINKCTL_TEST_ variables.
var accessKey, secretKey = os.Getenv("CLINKCTL_TEST_S3_ACCESS_KEY"), os.Getenv("CLINKCTL_TEST_S3_SECRET_KEY")

func TestMain(m *testing.M) {
	if accessKey != "" {
		if err := awstest.Isolate(accessKey, secretKey); err != nil {
			log.Fatal(err)
		}
	}
	harness.Main(m, nil)
}

// patience only bounds a failing test.
const patience = 3 * time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func server(t *testing.T, variable, script string) string {
	t.Helper()
	if os.Getenv(variable) == "" {
		t.Fatalf(`%s is not set; run eval "$(scripts/services/%s start DIR)"`, variable, script)
	}
	return os.Getenv(variable)
}

// cluster is a bucket, a task queue and the workers that poll it.
type cluster struct {
	*harness.Workspace
	bucket  string
	s3      *s3.Client
	workers []*harness.Process
	// onRequest is called before each S3 request of a worker, and beforeRequest before that.
	onRequest, beforeRequest atomic.Pointer[func(worker int, r *http.Request)]
}

// newCluster returns a cluster whose job has six tasks of two checkpoints each.
func newCluster(t *testing.T, workers int) *cluster {
	t.Helper()
	endpoint := server(t, "CLINKCTL_TEST_S3", "versitygw")
	c := &cluster{Workspace: harness.NewWorkspace(t), bucket: "b" + strings.ToLower(rand.Text())}
	c.s3 = s3.New(s3.Options{BaseEndpoint: &endpoint, Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(accessKey, secretKey, "")})
	_, err := c.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &c.bucket})
	must(t, err)
	c.Env["AWS_ENDPOINT_URL"] = endpoint
	c.Env["CLINKCTL_STATE"] = c.url("state")
	c.Env["XDG_STATE_HOME"] = c.Dir
	c.Env["CLINKCTL_TEMPORAL"], c.Env["CLINKCTL_TEMPORAL_TASK_QUEUE"] = server(t, "CLINKCTL_TEST_TEMPORAL", "temporal"), c.bucket
	c.WriteSource(600, 50, 20)
	c.put("orders.csv", c.ReadFile("orders.csv"))
	c.WriteFile("orders.yaml", "source: {path: "+c.url("orders.csv")+", split_bytes: 2000}\n"+
		"sinks: [{to: '"+c.url("out/{key}/")+"'}]\ncheckpoint: {rows: 50}\n")
	for i := range workers {
		c.startWorker(i)
	}
	return c
}

func (c *cluster) url(key string) string { return "s3://" + c.bucket + "/" + key }

// startWorker starts worker i, or its replacement, behind an S3 proxy of its own.
func (c *cluster) startWorker(i int) {
	endpoint := c.Env["AWS_ENDPOINT_URL"]
	target, err := url.Parse(endpoint)
	must(c.T, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = harness.DiscardLog()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hook := c.beforeRequest.Load(); hook != nil {
			(*hook)(i, r)
		}
		if hook := c.onRequest.Load(); hook != nil {
			(*hook)(i, r)
		}
		forward.ServeHTTP(w, r)
	}))
	c.T.Cleanup(proxy.Close)
	c.Env["AWS_ENDPOINT_URL"] = proxy.URL
	worker := c.Start("clinkctl", "worker", "--max-tasks", "1", "--grace", patience.String())
	c.Env["AWS_ENDPOINT_URL"] = endpoint
	c.workers = slices.Replace(c.workers, i, min(i+1, len(c.workers)), worker)
	c.T.Cleanup(func() {
		if c.T.Failed() {
			c.T.Logf("worker %d:\n%s", i, worker.Err.String())
		}
	})
	c.awaitLog(worker, "worker started")
}

// hold blocks the first matching request until release is called. reached waits for that request
// and returns its worker.
func (c *cluster) hold(match func(*http.Request) bool) (reached func() int, release func()) {
	var held atomic.Int64
	released := make(chan struct{})
	c.onRequest.Store(new(func(worker int, r *http.Request) {
		if match(r) && held.CompareAndSwap(0, int64(worker)+1) {
			select {
			case <-released:
			case <-c.T.Context().Done():
			}
		}
	}))
	return func() int {
		c.await("the request to hold", func() bool { return held.Load() > 0 })
		return int(held.Load()) - 1
	}, sync.OnceFunc(func() { close(released) })
}

// occupyFirstWorker blocks worker 0 from claiming a job's tasks until release is called. occupied
// waits until both its only slot and the job's coordinator are blocked. Either may be first, because
// a coordinator takes any task that no worker has claimed within moments.
func (c *cluster) occupyFirstWorker(job string) (occupied, release func()) {
	var blocked atomic.Int64
	released := make(chan struct{})
	c.beforeRequest.Store(new(func(worker int, r *http.Request) {
		isClaim := r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/claim")
		if worker != 0 || !isClaim || !strings.Contains(r.URL.Path, "/state/"+job+"/") {
			return
		}

		blocked.Add(1)
		select {
		case <-released:
		case <-c.T.Context().Done():
		}
	}))

	occupied = func() {
		c.await("the claims of the slot and the coordinator", func() bool { return blocked.Load() >= 2 })
	}
	return occupied, sync.OnceFunc(func() { close(released) })
}

// nthPut matches the nth PUT request whose path contains text.
func nthPut(n int, text string) func(*http.Request) bool {
	var seen atomic.Int64
	return func(r *http.Request) bool {
		return r.Method == http.MethodPut && strings.Contains(r.URL.Path, text) && seen.Add(1) == int64(n)
	}
}

func (c *cluster) await(what string, done func() bool) {
	c.T.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.T.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (c *cluster) awaitLog(p *harness.Process, text string) {
	c.T.Helper()
	c.await(text, func() bool { return strings.Contains(p.Err.String(), text) })
}

func (c *cluster) wait(p *harness.Process) harness.Result {
	c.T.Helper()
	c.await("a process to exit", p.Exited)
	return c.Wait(p)
}

func (c *cluster) clinkctl(args ...string) harness.Result {
	c.T.Helper()
	return c.wait(c.Start("clinkctl", args...))
}

func (c *cluster) startRun(key string, args ...string) *harness.Process {
	return c.Start("clinkctl", append([]string{"run", c.Path("orders.yaml"), "--key", key}, args...)...)
}

func (c *cluster) run(key string, args ...string) harness.Result {
	c.T.Helper()
	return c.wait(c.startRun(key, args...))
}

// detach starts an export and returns its workflow ID.
func (c *cluster) detach(key string, args ...string) string {
	c.T.Helper()
	var out struct{ Workflow struct{ ID string } }
	must(c.T, json.Unmarshal([]byte(c.run(key, append(args, "--detach", "--json")...).Exits(0, "").Out), &out))
	return out.Workflow.ID
}

// tool runs a program and returns its standard output.
func (c *cluster) tool(program string, args ...string) string {
	c.T.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.T.Fatalf("%s %v: %v\n%s", program, args, err, &stderr)
	}
	return string(out)
}

func (c *cluster) put(key, text string) {
	_, err := c.s3.PutObject(c.T.Context(), &s3.PutObjectInput{Bucket: &c.bucket, Key: &key, Body: strings.NewReader(text)})
	must(c.T, err)
}

func (c *cluster) get(key string) string {
	out, err := c.s3.GetObject(c.T.Context(), &s3.GetObjectInput{Bucket: &c.bucket, Key: &key})
	must(c.T, err)
	data, err := io.ReadAll(out.Body)
	must(c.T, errors.Join(err, out.Body.Close()))
	return string(data)
}

func (c *cluster) list(prefix, suffix string) (keys []string) {
	for pages := s3.NewListObjectsV2Paginator(c.s3, &s3.ListObjectsV2Input{Bucket: &c.bucket, Prefix: &prefix}); pages.HasMorePages(); {
		page, err := pages.NextPage(c.T.Context())
		must(c.T, err)
		for _, o := range page.Contents {
			if strings.HasSuffix(*o.Key, suffix) {
				keys = append(keys, *o.Key)
			}
		}
	}
	return keys
}

func (c *cluster) tasks() int { return len(c.list("state/", "/task")) }

// runID returns the ID of the only run.
func (c *cluster) runID() string {
	return strings.Split(c.list("state/orders/", "/journal-1/000001")[0], "/")[2]
}

// assertExported checks that a key's directory holds each source row once.
func (c *cluster) assertExported(key string) {
	c.T.Helper()
	var text string
	for _, name := range c.list("out/"+key+"/", ".csv") {
		text += strings.TrimPrefix(c.get(name), harness.Header)
	}
	c.assertRows(text)
}

// assertFiles checks the number of data files in a key's directory.
func (c *cluster) assertFiles(key string, want int) {
	c.T.Helper()
	if files := c.list("out/"+key+"/", ".csv"); len(files) != want {
		c.T.Errorf("key %s has the files %v, want %d", key, files, want)
	}
}

func (c *cluster) assertRows(text string) {
	c.T.Helper()
	if rows := slices.Sorted(strings.Lines(text)); !slices.Equal(rows, slices.Sorted(slices.Values(c.Rows))) {
		c.T.Fatalf("the destination's %d rows differ from the source's %d", len(rows), len(c.Rows))
	}
}

func (c *cluster) assertNothingWritten() {
	c.T.Helper()
	uploads, err := awstest.Uploads(c.T.Context(), c.s3, c.bucket, "out/")
	if files := c.list("out/", ".csv"); err != nil || len(uploads)+len(files) > 0 {
		c.T.Errorf("%d uploads, files %v, error %v", len(uploads), files, err)
	}
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}
