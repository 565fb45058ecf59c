//go:build integration

package s3_test

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// newTableStore returns the top of a new bucket.
func newTableStore(t *testing.T) (*harness.Workspace, harness.TableStore) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	w := harness.NewWorkspace(t)
	client, reach := realServer(t)
	bucket, err := createBucket(t.Context(), client)
	must(err)
	maps.Copy(w.Env, reach)
	return w, harness.TableStore{To: "s3://" + bucket,
		Call: func(command string, flags ...string) harness.Result {
			return w.Wait(w.Start("clinkctl", append([]string{command}, flags...)...))
		},
		Files: func() map[string][]byte {
			files := map[string][]byte{}
			page, err := client.ListObjectsV2(t.Context(), &awss3.ListObjectsV2Input{Bucket: &bucket})
			must(err)
			for _, o := range page.Contents {
				object, err := client.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: o.Key})
				must(err)
				files[*o.Key], err = io.ReadAll(object.Body)
				must(err)
			}
			return files
		}}
}

func TestServerManyTables(t *testing.T) {
	t.Parallel()
	w, store := newTableStore(t)
	w.ExportShop(store)
}

var tables = flag.Int("tables", 20, "number of tables in TestServerCostOfTables")

func TestServerCostOfTables(t *testing.T) {
	t.Parallel()
	w, store := newTableStore(t)
	var statements strings.Builder
	for i := range *tables {
		fmt.Fprintf(&statements, "create table t%d(id int); insert into t%[1]d values (1);", i)
	}
	w.ExecShop(statements.String())
	server, _ := url.Parse(w.Env["AWS_ENDPOINT_URL"])
	proxy := httputil.NewSingleHostReverseProxy(server)
	var connections atomic.Int64
	var mu sync.Mutex
	requests := map[string]int{}
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		mu.Lock()
		requests[kindOf(r)]++
		mu.Unlock()
		proxy.ServeHTTP(rw, r)
	}))
	front.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	front.Start()
	defer front.Close()
	w.Env["AWS_ENDPOINT_URL"] = front.URL

	for night, perTable := range []int{30, 17} { // the first also searches for earlier exports
		key := fmt.Sprint(night + 1)
		store.Run(append(w.ShopFlags(), "--to", store.To+"/{table}/dt={key}/", "--key", key)...).Exits(0, "")
		mu.Lock()
		total := 0
		for _, kind := range slices.Sorted(maps.Keys(requests)) {
			t.Logf("%5d %s", requests[kind], kind)
			total += requests[kind]
		}
		clear(requests)
		mu.Unlock()
		opened := connections.Swap(0)
		t.Logf("night %s: %d requests on %d connections", key, total, opened)
		if total > 100+perTable*(*tables) || opened > 40 {
			t.Fail()
		}
	}
}

// kindOf describes a request without the names that vary.
func kindOf(r *http.Request) string {
	name, _, _ := strings.Cut(r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:], "-")
	if strings.Count(strings.TrimSuffix(r.URL.Path, "/"), "/") == 1 {
		name = "bucket"
	}
	query := r.URL.Query()
	query.Del("x-id")
	return fmt.Sprint(r.Method, " ", strings.TrimRight(name, "0123456789"), " ", slices.Sorted(maps.Keys(query)))
}
