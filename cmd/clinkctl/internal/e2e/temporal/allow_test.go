//go:build integration && !slim && unix

package temporal_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWorkerOpensOnlyWhatItAllows(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the worker contacted a server that is not allowed: %s", r.URL)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer other.Close()
	c := newCluster(t, 0)
	c.WriteFile("token", "secret")
	c.startAllowing(0, "s3://"+c.bucket)
	c.run("k", shortLease, "--to=gs://lake/out", "--set=sinks.0.gcs.endpoint="+other.URL, "--set=sinks.0.gcs.token=file:"+c.Path("token")).
		Exits(64, "").Says("does not allow file:" + c.Path("token") + ",gs://lake," + other.URL)
	c.clinkctl("run", shortLease, "--from=postgres://etl@"+other.Listener.Addr().String()+"/shop", "--from-table=t", "--to", c.url("out/db/")).
		Exits(64, "").Says("does not allow postgres://")
	c.run("k").Exits(0, "")
	c.assertExported("k")
	if log := c.workers[0].Err.String(); strings.Contains(log, "restrict that with --allow") {
		t.Errorf("a restricted worker warns:\n%s", log)
	}
}

func TestWorkerRefusesStateThatItDoesNotAllow(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.startAllowing(0, "s3://another")
	c.run("k", shortLease).Exits(3, "clinkctl status --state "+c.url("state")).Says("does not allow s3://" + c.bucket)
	c.clinkctl("status").Exits(0, "").Prints("failed", "no worker can use the state")
	c.assertNothingWritten()
}

func TestUnrestrictedWorkerWarns(t *testing.T) {
	t.Parallel()
	contains(t, newCluster(t, 1).workers[0].Err.String(), "level=WARN", "restrict that with --allow")
}
