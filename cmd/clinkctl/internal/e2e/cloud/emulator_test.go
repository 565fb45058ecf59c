//go:build integration && !slim

// Package cloud_test runs the same tests against fake-gcs-server and Azurite. Every client has an
// explicit endpoint and static or no credentials, so none uses a default credential chain.
package cloud_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/storage"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"google.golang.org/api/iterator"
	"google.golang.org/api/option"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/gcs"
)

const azureKey = "dGVzdA=="

func TestMain(m *testing.M) {
	_ = os.Setenv("AZURITE_KEY", azureKey)
	// For commands that run in this process. Child processes lack the CLINKCTL_TEST_ variables.
	if server := os.Getenv("CLINKCTL_TEST_GCS"); server != "" {
		_ = os.Setenv("STORAGE_EMULATOR_HOST", server)
	}
	if server := os.Getenv("CLINKCTL_TEST_AZURE"); server != "" {
		_ = os.Setenv("AZURE_STORAGE_CONNECTION_STRING", azureConnection(server))
	}
	harness.Main(m, nil)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// bucket is a new bucket or container. Its functions use the vendor's SDK, not the backend.
type bucket struct {
	t       *testing.T
	url     string
	server  string
	env     map[string]string // for the command line
	options func(server string) map[string]any

	keys   func(prefix string) []string
	open   func(key string) (io.ReadCloser, error)
	put    func(key string, data []byte)
	remove func(key string)
}

// forEachService runs a test in the parallel subtests "gcs" and "azure".
func forEachService(t *testing.T, test func(t *testing.T, newBucket func(*testing.T) *bucket)) {
	t.Parallel()
	for name, newBucket := range map[string]func(*testing.T) *bucket{"gcs": newGCS, "azure": newAzure} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newBucket)
		})
	}
}

func serverURL(t *testing.T, variable, script string) string {
	if os.Getenv(variable) == "" {
		t.Fatalf(`%s is not set; run eval "$(scripts/services/%s start DIR)"`, variable, script)
	}
	return os.Getenv(variable)
}

func newGCS(t *testing.T) *bucket {
	ctx := t.Context()
	name := strings.ToLower(rand.Text())
	server := serverURL(t, "CLINKCTL_TEST_GCS", "fake-gcs")
	client, err := storage.NewClient(ctx, option.WithEndpoint(server+"/storage/v1/"), option.WithoutAuthentication(),
		option.WithHTTPClient(http.DefaultClient), option.WithTelemetryDisabled(), storage.WithDisabledClientMetrics(), storage.WithJSONReads())
	must(t, err)
	b := client.Bucket(name)
	must(t, b.Create(ctx, "test", nil))
	return &bucket{t: t, url: "gs://" + name, server: server, env: map[string]string{"STORAGE_EMULATOR_HOST": server},
		options: func(server string) map[string]any { return map[string]any{"endpoint": server, "anonymous": true} },
		keys: func(prefix string) (keys []string) {
			for objects := b.Objects(ctx, &storage.Query{Prefix: prefix}); ; {
				o, err := objects.Next()
				if errors.Is(err, iterator.Done) {
					return keys
				}
				must(t, err)
				keys = append(keys, o.Name)
			}
		},
		open: func(key string) (io.ReadCloser, error) { return b.Object(key).NewReader(ctx) },
		put: func(key string, data []byte) {
			w := b.Object(key).NewWriter(ctx)
			w.ChunkSize = 0
			_, err := w.Write(data)
			must(t, errors.Join(err, w.Close()))
		},
		remove: func(key string) { must(t, b.Object(key).Delete(ctx)) },
	}
}

func azureConnection(server string) string {
	return "AccountName=test;AccountKey=" + azureKey + ";BlobEndpoint=" + server + "/test"
}

func azureClient(t *testing.T, name string) (client *container.Client, connection string) {
	connection = azureConnection(serverURL(t, "CLINKCTL_TEST_AZURE", "azurite"))
	var o container.ClientOptions
	o.Telemetry.Disabled = true
	client, err := container.NewClientFromConnectionString(connection, name, &o)
	must(t, err)
	return client, connection
}

func newAzure(t *testing.T) *bucket {
	ctx, name := t.Context(), strings.ToLower(rand.Text())
	c, connection := azureClient(t, name)
	_, err := c.Create(ctx, nil)
	must(t, err)
	return &bucket{t: t, url: "az://" + name, server: os.Getenv("CLINKCTL_TEST_AZURE"),
		env: map[string]string{"AZURE_STORAGE_CONNECTION_STRING": connection},
		options: func(server string) map[string]any {
			return map[string]any{"endpoint": server + "/test", "account": "test", "account_key": "env:AZURITE_KEY"}
		},
		keys: func(prefix string) (keys []string) {
			for pages := c.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &prefix}); pages.More(); {
				page, err := pages.NextPage(ctx)
				must(t, err)
				for _, item := range page.Segment.BlobItems {
					keys = append(keys, *item.Name)
				}
			}
			return keys
		},
		open: func(key string) (io.ReadCloser, error) {
			r, err := c.NewBlobClient(key).DownloadStream(ctx, nil)
			return r.Body, err
		},
		put: func(key string, data []byte) {
			_, err := c.NewBlockBlobClient(key).UploadBuffer(ctx, data, nil)
			must(t, err)
		},
		remove: func(key string) {
			_, err := c.NewBlobClient(key).Delete(ctx, nil)
			must(t, err)
		},
	}
}

func (b *bucket) get(key string) []byte {
	r, err := b.open(key)
	must(b.t, err)
	data, err := io.ReadAll(r)
	must(b.t, errors.Join(err, r.Close()))
	return data
}

func (b *bucket) backend() stage.Backend {
	if strings.HasPrefix(b.url, "gs:") { // behind gcsproxy, no rewrite outlasts its source
		return gcs.Backend(gcs.Env{Random: rand.Reader, Now: time.Now, Sleep: harness.NoSleep})
	}
	backend, err := production.Wiring().Backend(b.url)
	must(b.t, err)
	return backend
}

// place returns a directory of the bucket. A nil option removes a default.
func (b *bucket) place(dir string, extra map[string]any) stage.Place {
	given := b.options(b.server)
	maps.Copy(given, extra)
	maps.DeleteFunc(given, func(_ string, v any) bool { return v == nil })
	at, err := b.backend().Expand(b.url+"/"+dir, given, 0)
	must(b.t, err)
	return at
}

func (b *bucket) sink(at stage.Place) stage.Sink {
	s, err := b.backend().Open(b.t.Context(), at, true)
	must(b.t, err)
	return s
}

// fault may modify a request, forward it, or answer it with a status. It returns 0 to pass it on.
type fault func(r *http.Request, body []byte, forward func()) (status int)

// intercept routes the places created from now on through a proxy. The result sets its fault.
func (b *bucket) intercept() func(fault) {
	target, err := url.Parse(b.server)
	must(b.t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	// Azurite closes idle connections, which would race with requests.
	proxy.ErrorLog, proxy.Transport = harness.DiscardLog(), &http.Transport{DisableKeepAlives: true}
	var current atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		if f, _ := current.Load().(fault); f != nil {
			if status := f(r, body, func() { proxy.ServeHTTP(httptest.NewRecorder(), r) }); status != 0 {
				w.WriteHeader(status)
				return
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	b.t.Cleanup(server.Close)
	b.server = server.URL
	return func(f fault) { current.Store(f) }
}

func isMove(r *http.Request) bool { return strings.Contains(r.URL.Path, "/moveTo/") }

func isCommit(r *http.Request) bool {
	return isMove(r) || strings.Contains(r.URL.Path, "/rewriteTo/") || r.Method == http.MethodPut && r.URL.Query().Get("comp") == "blocklist"
}
