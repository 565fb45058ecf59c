//go:build integration && !slim && unix

package temporal_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/runstate"
)

// putParts divides the source into files below in/.
func (c *cluster) putParts(n int) {
	for i, rows := range slices.Collect(slices.Chunk(c.Rows, len(c.Rows)/n)) {
		c.put(fmt.Sprintf("in/%d.csv", i), harness.Header+strings.Join(rows, ""))
	}
}

func TestPlanningTakesOneRequestPerFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.putParts(10)
	c.put("in/empty.csv", "")
	var staging atomic.Bool
	var requests atomic.Int64
	c.onRequest.Store(new(func(_ int, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/task") {
			staging.Store(true)
		} else if strings.HasSuffix(r.URL.Path, "/in/5.csv") && !staging.Load() {
			requests.Add(1)
		}
	}))
	c.run("k", "--from", c.url("in/*.csv"), "--where=id >= 0").Exits(0, "") // the filter needs inference
	c.assertExported("k")
	if n := requests.Load(); n != 1 {
		t.Errorf("planning made %d requests for a file", n)
	}
}

func TestWorkersScanFilesForPlanning(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.putParts(2)
	args := []string{"run", c.Path("orders.yaml"), "--from", c.url("in/*.csv"), "--to", c.url("out/k/"), "--incremental=files"}
	c.clinkctl(args...).Exits(0, "")
	var results string
	for _, name := range c.list("state/.submissions/", "/result") {
		results += c.get(name)
	}
	if strings.Count(results, `"scanned":["`) != 2 || strings.Count(results, `"scanned":[{"part"`) != 2 {
		t.Errorf("want a digest and the splits of each file, got %s", results)
	}
	for _, name := range c.list("in/", "") {
		contains(t, results, runstate.DigestOf([]byte(c.get(name))))
	}
	c.assertExported("k")
}
