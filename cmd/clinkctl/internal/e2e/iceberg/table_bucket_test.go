//go:build integration && !slim

package iceberg

import (
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var tableBucket = flag.Bool("table-bucket", false, "test only SeaweedFS's table bucket")

var icebergFile = regexp.MustCompile(`^/warehouse/.*/(data/[^.]+(\.r\d+)?\.parquet|metadata/[^/]+\.(avro|metadata\.json))$`)

// useTableBucket fails the test if the job lists the bucket, or asks it about anything but Iceberg's own files.
func (f *fixture) useTableBucket() {
	endpoint, catalog := variable(f.T, "S3"), "http://"+variable(f.T, "TABLE_BUCKET")
	target, err := url.Parse(endpoint)
	check(f.T, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = harness.DiscardLog()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !icebergFile.MatchString(r.URL.Path) {
			f.T.Errorf("a table bucket does not allow %s %s", r.Method, r.URL)
		}
		forward.ServeHTTP(w, r)
	}))
	f.T.Cleanup(proxy.Close)
	f.to = "iceberg+" + catalog
	f.flags = []string{"--set", "sinks.0.s3.endpoint=" + proxy.URL, "--set", "sinks.0.iceberg.sigv4=s3tables", "--set", "sinks.0.iceberg.metadata_to=" + f.Path("records")}
	f.sink = fmt.Sprintf("s3: {endpoint: %q}, iceberg: {sigv4: s3tables, metadata_to: %q}", proxy.URL, f.Path("records"))
	maps.Copy(f.properties, map[string]string{"uri": catalog, "s3.endpoint": endpoint, "s3.region": "us-east-1", "s3.access-key-id": accessKey, "s3.secret-access-key": secretKey})
}

// TestBucket runs only with -table-bucket; scripts/test selects it by name.
func TestBucket(t *testing.T) {
	f := newFixture(t, "bucket")
	f.call(64, "run", "--from", f.Path("orders.csv"), "--to", f.to, "--table", f.name, "--set", "sinks.0.iceberg.sigv4=s3tables").Says("metadata_to")
	f.run(64, "--table", "shop.Orders").Says(`refuses the name "Orders"`)
	const condition = "barring another writer's concurrent commit"
	f.run(0, "--partition-by", "name", "--verbose").Prints(condition)
	f.expect(ids, allIDs)
	f.run(64, "--key", "strict", "--set", "guarantee=exactly_once").Says(condition)
	f.call(0, "doctor", f.jobFile(), "--key", "next").Prints("a table bucket takes no test file", condition)
	f.call(1, "run", "--from", f.Path("orders.csv"), "--to", f.to, "--table", f.name, "--key=next", "--mode=append", "--set", "sinks.0.s3.endpoint="+variable(t, "S3")).Says("iceberg.sigv4 to s3tables")
	f.Verify(f.jobFile(), "--deep")
	f.run(0, f.other(7, "--mode", "replace")...)
	f.expect(ids, "[7]")
	f.call(4, "verify", f.jobFile(), "--deep").Prints("a later replace has removed")
	f.call(0, "gc", f.jobFile(), "--yes")

	f = newUpsertFixture(t, "bucket", 3)
	f.run(64).Says("Puffin")
	f.expect("t", "None")

	f = newFragmented(t, "bucket")
	if out := f.maintain().Out; !strings.Contains(out, "compaction") {
		t.Errorf("gc has not compacted the table:\n%s", out)
	}
	f.expect(ids, tenIDs)
	f.expect("check_files(t)", "1")
}
