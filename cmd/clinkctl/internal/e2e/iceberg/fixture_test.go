//go:build integration && !slim

// Package iceberg tests the Iceberg sink against Apache's REST catalog and a SQLite catalog, on local
// disk and S3. Tables are read and altered with pyiceberg, which shares no code with the sink.
package iceberg

import (
	"bytes"
	"cmp"
	cryptorand "crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/awstest"
)

func TestMain(m *testing.M) {
	if err := awstest.Isolate(accessKey, secretKey); err != nil {
		panic(err)
	}
	harness.Main(m, map[string]func(){"clinkctl-killed": mainKilled})
}

var (
	accessKey = cmp.Or(os.Getenv("CLINKCTL_TEST_S3_ACCESS_KEY"), "AKTEST")
	secretKey = cmp.Or(os.Getenv("CLINKCTL_TEST_S3_SECRET_KEY"), "SKTESTSKTEST")
)

func variable(t *testing.T, name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Fatalf("CLINKCTL_TEST_%s is not set; run scripts/test iceberg", name)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is a job that loads the IDs 0 to 5 into its own table, in two checkpoints.
type fixture struct {
	*harness.Workspace
	to, name   string
	flags      []string
	sink       string            // further settings in a job file
	properties map[string]string // of the catalog, for pyiceberg
	intercept  atomic.Pointer[interceptor]
}

// interceptor handles the requests to a REST catalog.
type interceptor func(w http.ResponseWriter, r *http.Request, next http.Handler)

func eachCatalog(t *testing.T, test func(t *testing.T, kind string)) {
	kinds := []string{"rest", "sqlite", "s3"}
	if *tableBucket {
		kinds = []string{"bucket"}
	}
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) { test(t, kind) })
	}
}

func newFixture(t *testing.T, kind string) *fixture {
	id := strings.ToLower(cryptorand.Text())
	f := &fixture{Workspace: harness.NewWorkspace(t), name: "shop.t" + id}
	f.to, f.properties = "iceberg+sqlite://"+f.Path("catalog.db"), map[string]string{"uri": "sqlite:///" + f.Path("catalog.db")}
	f.sink = fmt.Sprintf("s3: {endpoint: %q}", variable(t, "S3"))
	switch kind {
	case "rest":
		f.properties["uri"] = "http://" + variable(t, "ICEBERG")
		f.serveProxy(httptest.NewServer)
	case "bucket":
		f.useTableBucket()
	case "s3":
		endpoint := variable(t, "S3")
		r := httptest.NewRequest(http.MethodPut, endpoint+"/"+id, nil)
		sign(t, r, nil, "s3", time.Now())
		response, err := http.DefaultTransport.RoundTrip(r)
		check(t, err)
		check(t, response.Body.Close())
		f.to, f.flags = f.to+"?warehouse=s3://"+id, []string{"--set", "sinks.0.s3.endpoint=" + endpoint}
		maps.Copy(f.properties, map[string]string{"s3.endpoint": endpoint, "s3.region": "us-east-1", "s3.access-key-id": accessKey, "s3.secret-access-key": secretKey})
	}
	return f
}

func sign(t *testing.T, r *http.Request, body []byte, service string, at time.Time) {
	digest := fmt.Sprintf("%x", sha256.Sum256(body))
	r.Header.Set("X-Amz-Content-Sha256", digest)
	check(t, v4.NewSigner().SignHTTP(t.Context(), aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: secretKey}, r, digest, service, "us-east-1", at))
}

func (f *fixture) serveProxy(start func(http.Handler) *httptest.Server) *httptest.Server {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: variable(f.T, "ICEBERG")})
	proxy.ErrorLog = harness.DiscardLog()
	server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept := f.intercept.Load(); intercept != nil {
			(*intercept)(w, r, proxy)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	f.T.Cleanup(server.Close)
	f.to = "iceberg+" + server.URL
	return server
}

func peek(r *http.Request) []byte {
	body, _ := io.ReadAll(r.Body) // the client may have been killed
	r.Body = io.NopCloser(bytes.NewReader(body))
	return body
}

// onCommit intercepts the next request that adds a snapshot. send passes it to the catalog, even later.
func (f *fixture) onCommit(handle func(w http.ResponseWriter, send func() int)) {
	f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !bytes.Contains(peek(r), []byte("add-snapshot")) {
			next.ServeHTTP(w, r)
			return
		}
		f.intercept.Store(nil)
		r = r.Clone(f.T.Context())
		handle(w, func() int {
			reply := httptest.NewRecorder()
			next.ServeHTTP(reply, r)
			return reply.Code
		})
	})))
}

// command returns a command line. Later flags override earlier ones.
func (f *fixture) command(flags ...string) []string {
	flags = slices.Concat([]string{"--from", f.Path("orders.csv"), "--to", f.to, "--table", f.name,
		"--key", "k", "--checkpoint-rows", "3", "--commit-wait", "0s"}, f.flags, flags)
	args := []string{"run"}
	for i := 0; i < len(flags); i++ {
		if strings.HasPrefix(flags[i], "--") && flags[i] != "--set" && slices.Contains(flags[i+1:], flags[i]) {
			i++
		} else {
			args = append(args, flags[i])
		}
	}
	return args
}

func (f *fixture) call(code int, args ...string) harness.Result {
	f.T.Helper()
	return f.exits(code, f.Call(production.Wiring(), args...))
}

func (f *fixture) exits(code int, r harness.Result) harness.Result {
	f.T.Helper()
	if r.Code != code {
		f.T.Fatalf("%v: exit %d, want %d\n%s%s", r.Args[0], r.Code, code, r.Out, r.Err)
	}
	return r
}

func (f *fixture) run(code int, flags ...string) harness.Result {
	f.T.Helper()
	return f.call(code, f.command(flags...)...)
}

// other returns the flags of an independent job that loads one ID.
func (f *fixture) other(id int, flags ...string) []string {
	name := fmt.Sprint("other", id)
	f.WriteFile(name+".csv", fmt.Sprintf("id,name\n%d,x\n", id))
	return append([]string{"--from", f.Path(name + ".csv"), "--key", name, "--state", f.Path(name)}, flags...)
}

// python runs statements in which t is the table, and returns what they print.
func (f *fixture) python(code string) string {
	f.T.Helper()
	out, err := harness.PyIceberg(f.properties, f.name, code)
	check(f.T, err)
	return out
}

func (f *fixture) expect(expression, want string) {
	f.T.Helper()
	if got := f.python("print(" + expression + ")"); got != want {
		f.T.Fatalf("%s\n got %s\nwant %s", expression, got, want)
	}
}

const (
	ids        = `sorted(t.scan().to_arrow()["id"].to_pylist())`
	operations = `*[s.summary.operation.value for s in sorted(t.snapshots(), key=lambda s: (s.sequence_number, s.timestamp_ms))]`
	allIDs     = "[0, 1, 2, 3, 4, 5]"
	appendRow  = `t.append(pa.table({"id": [8], "name": ["x"]}))` + "\n"
	expire     = `t.maintenance.expire_snapshots().by_ids([s.snapshot_id for s in t.snapshots() if s != t.current_snapshot()]).commit()` + "\n"
)

// localPath returns a path in the location of a table on local disk.
func (f *fixture) localPath(name string) string {
	return filepath.Join(strings.TrimPrefix(f.python("print(t.location())"), "file:"), name)
}
