//go:build integration

package s3_test

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// A proxy answers as Amazon does for a bucket in another region.
func TestServerNamesTheRegion(t *testing.T) {
	t.Parallel()
	client, env := realServer(t)
	bucket, err := createBucket(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	target, err := url.Parse(env["AWS_ENDPOINT_URL"])
	if err != nil {
		t.Fatal(err)
	}

	region := client.Options().Region
	var redirects atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Authorization"), "/"+region+"/s3/") {
			forward.ServeHTTP(rw, r)
			return
		}
		redirects.Add(1)
		rw.Header().Set("X-Amz-Bucket-Region", region)
		http.Error(rw, "<Error><Code>PermanentRedirect</Code></Error>", http.StatusMovedPermanently)
	}))
	defer front.Close()

	w := harness.NewWorkspace(t)
	maps.Copy(w.Env, env)
	w.Env["AWS_ENDPOINT_URL"] = front.URL
	w.Env["AWS_REGION"] = "eu-west-1"
	run := func(args ...string) harness.Result {
		return w.Wait(w.Start("clinkctl", append([]string{"run"}, args...)...))
	}

	at := "s3://" + bucket
	run("--from", w.Path("orders.csv"), "--to", at+"/out/").Exits(0, "").Prints("6 rows")
	if n := redirects.Load(); n > 5 {
		t.Errorf("%d requests went to the wrong region", n)
	}
	run("--from", at+"/out/", "--to", w.Path("back"), "--state", at+"/state").Exits(0, "").Prints("6 rows")

	run("--from", w.Path("orders.csv"), "--to", at+"/other/", "--set", "sinks.0.s3.region=us-east-2").Exits(64, "").Says("option to " + strconv.Quote(region))
	run("--from", w.Path("orders.csv"), "--to", at+"/other/", "--set", "sinks.0.s3.region=us-east-2", "--state", at+"/state").Exits(64, "")
	run("--from", at+"/out/*.csv", "--to", w.Path("other"), "--set", "source.s3.region=us-east-2").Exits(64, "").Says("option to " + strconv.Quote(region))
}
