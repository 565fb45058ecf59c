//go:build integration

package s3_test

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// sourceBucket is a bucket on a real server, which commands read through a counting proxy.
type sourceBucket struct {
	*harness.Workspace
	client *awss3.Client
	name   string

	requests, connections, sent atomic.Int64
	allow                       atomic.Pointer[func(*http.Request) bool] // sees each request first
}

func newSourceBucket(t *testing.T) *sourceBucket {
	t.Parallel()
	client, reach := realServer(t)
	name, err := createBucket(t.Context(), client)
	b := &sourceBucket{Workspace: harness.NewWorkspace(t), client: client, name: name}
	b.check(err)

	server, err := url.Parse(reach["AWS_ENDPOINT_URL"])
	b.check(err)
	forward := httputil.NewSingleHostReverseProxy(server)
	forward.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method == http.MethodGet {
			b.sent.Add(r.ContentLength)
		}
		return nil
	}

	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.requests.Add(1)
		if allow := b.allow.Load(); allow != nil && !(*allow)(r) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	proxy.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			b.connections.Add(1)
		}
	}
	proxy.Start()
	t.Cleanup(proxy.Close)

	maps.Copy(b.Env, reach)
	b.Env["AWS_ENDPOINT_URL"] = proxy.URL
	return b
}

func (b *sourceBucket) check(err error) {
	b.T.Helper()
	if err != nil {
		b.T.Fatal(err)
	}
}

func (b *sourceBucket) put(key, text string) {
	if _, err := b.client.PutObject(b.T.Context(), &awss3.PutObjectInput{Bucket: &b.name, Key: &key, Body: strings.NewReader(text)}); err != nil {
		b.T.Error(err)
	}
}

func (b *sourceBucket) remove(key string) {
	if _, err := b.client.DeleteObject(b.T.Context(), &awss3.DeleteObjectInput{Bucket: &b.name, Key: &key}); err != nil {
		b.T.Error(err)
	}
}

// hashedRows returns rows of about 70 bytes.
func hashedRows(from, count int) string {
	var rows []byte
	for id := from; id < from+count; id++ {
		rows = fmt.Appendf(rows, "%d,%x\n", id, sha256.Sum256(fmt.Append(nil, id)))
	}
	return string(rows)
}

// putFiles writes 000.csv and so on, and returns all their rows.
func (b *sourceBucket) putFiles(files, rows int) string {
	var all strings.Builder
	for i := range files {
		text := hashedRows(i*rows, rows)
		b.put(fmt.Sprintf("%03d.csv", i), harness.Header+text)
		all.WriteString(text)
	}
	return all.String()
}

// export resets the counts, and exports to a local directory.
func (b *sourceBucket) export(pattern, dir string, flags ...string) harness.Result {
	b.requests.Store(0)
	b.connections.Store(0)
	b.sent.Store(0)
	args := []string{"run", "--name", dir, "--from", "s3://" + b.name + "/" + pattern, "--to", b.Path(dir)}
	return b.Wait(b.Start("clinkctl", append(args, flags...)...))
}

// published returns the files of a directory in order, without CSV headers.
func (b *sourceBucket) published(dir string) string {
	names, err := filepath.Glob(b.Path(dir + "/sub*"))
	b.check(err)

	var all strings.Builder
	for _, name := range names {
		all.WriteString(strings.TrimPrefix(b.ReadFile(dir+"/"+filepath.Base(name)), harness.Header))
	}
	return all.String()
}

func (b *sourceBucket) assertRows(dir, want string) {
	b.T.Helper()
	if got := b.published(dir); got != want {
		b.T.Errorf("%s has other rows or another order: %d bytes, want %d", dir, len(got), len(want))
	}
}

func (b *sourceBucket) assertCost(requests, connections int64) {
	b.T.Helper()
	if b.requests.Load() > requests || b.connections.Load() > connections {
		b.T.Errorf("%d requests on %d connections, want at most %d on %d", b.requests.Load(), b.connections.Load(), requests, connections)
	}
}

func TestSourceRequestsOfSmallFiles(t *testing.T) {
	const files = 100
	b := newSourceBucket(t)
	rows := b.putFiles(files, 3)

	b.export("*.csv", "plain").Exits(0, "")
	b.assertCost(files+12, files/2)
	b.assertRows("plain", rows)

	b.export("*.csv", "incremental", "--incremental", "files").Exits(0, "")
	b.assertCost(2*files+12, files/2)
	b.assertRows("incremental", rows)
}

// The files do not fit in one batch. A failure to read ahead does not lose the checkpoints before it.
func TestSourceIsReadAheadAndResumed(t *testing.T) {
	const files = 70
	b := newSourceBucket(t)
	rows := b.putFiles(files, 4000)

	b.export("*.csv", "plain").Exits(0, "")
	b.assertCost(2*files+12, files-1)
	b.assertRows("plain", rows)

	var reads atomic.Int64
	b.allow.Store(new(func(r *http.Request) bool {
		return !strings.HasSuffix(r.URL.Path, "/050.csv") || reads.Add(1) == 1
	}))
	if r := b.export("*.csv", "resumed", "--checkpoint-rows", "90000").Says("050.csv"); r.Code == 0 {
		t.Fatal("the export succeeded without one of its files")
	}
	b.assertRows("resumed", "")

	b.allow.Store(nil)
	b.export("*.csv", "resumed", "--checkpoint-rows", "90000").Exits(0, "")
	b.assertRows("resumed", rows)
}

func TestSourceChangesAfterItIsCached(t *testing.T) {
	for name, change := range map[string]func(*sourceBucket){
		"same size": func(b *sourceBucket) { b.put("001.csv", harness.Header+hashedRows(7, 1)) },
		"longer":    func(b *sourceBucket) { b.put("001.csv", harness.Header+hashedRows(7, 2)) },
		"deleted":   func(b *sourceBucket) { b.remove("001.csv") },
	} {
		t.Run(name, func(t *testing.T) {
			b := newSourceBucket(t)
			b.putFiles(3, 1)

			b.afterCaching("001.csv", func() { change(b) })
			b.export("*.csv", "out").Says("the source has changed", "001.csv")
			b.assertRows("out", "")
		})
	}
}

// The run begins with one version of a file, and exports another of the same size.
func TestSourceOfKeyIsComparedWithItsExportedRows(t *testing.T) {
	b := newSourceBucket(t)
	blank := strings.Repeat("\n", len(harness.Header+hashedRows(9, 1)))
	b.put("000.csv", harness.Header+hashedRows(0, 1))
	b.put("001.csv", blank)
	export := func() harness.Result {
		return b.export("*.csv", "out", "--key", "k", "--on-source-change", "fail")
	}

	b.afterCaching("000.csv", func() { b.put("000.csv", harness.Header+hashedRows(7, 1)) })
	export().Says("the source has changed", "000.csv")
	export().Exits(0, "")
	export().Exits(0, "")
	b.assertRows("out", hashedRows(7, 1))

	b.put("000.csv", harness.Header+hashedRows(8, 1))
	export().Exits(4, "").Says("were not exported", "000.csv")

	b.put("000.csv", harness.Header+hashedRows(7, 1))
	b.put("001.csv", harness.Header+hashedRows(9, 1))
	export().Exits(4, "").Says("were not exported", "001.csv")
}

func TestSourceIsReadInRanges(t *testing.T) {
	b := newSourceBucket(t)
	rows := b.putFiles(1, 300_000)

	b.export("000.csv", "text").Exits(0, "")
	b.assertCost(12, 8)
	b.assertRows("text", rows)

	b.export("000.csv", "parquet", "--format", "parquet").Exits(0, "")
	table := b.published("parquet")
	b.put("t.parquet", table)
	for _, format := range []string{"parquet", "csv"} {
		b.export("t.parquet", "to-"+format, "--format", format).Exits(0, "")
		b.assertCost(15, 8)
	}
	b.assertRows("to-csv", rows)

	b.export("t.parquet", "ids", "--format", "csv", "--columns", "id:int64").Exits(0, "")
	if sent := b.sent.Load(); sent > int64(len(table))/3 {
		t.Errorf("one narrow column took %d of %d bytes", sent, len(table))
	}

	replace := sync.OnceFunc(func() { b.put("000.csv", harness.Header+strings.ToUpper(rows)) })
	var ranges atomic.Int64
	b.allow.Store(new(func(r *http.Request) bool {
		if r.Header.Get("If-Match") != "" && ranges.Add(1) > 2 {
			replace()
		}
		return true
	}))
	b.export("000.csv", "replaced").Says("the source has changed")
	b.assertRows("replaced", "")
}

// afterCaching calls change once, before the next request for a file that planning has read.
func (b *sourceBucket) afterCaching(name string, change func()) {
	var isRead atomic.Bool
	once := sync.OnceFunc(change)
	b.allow.Store(new(func(r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/"+name) {
			return true
		}

		if isRead.Load() {
			once()
		} else {
			isRead.Store(r.Method == http.MethodGet)
		}
		return true
	}))
}
