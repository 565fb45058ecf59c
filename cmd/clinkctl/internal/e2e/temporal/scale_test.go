//go:build integration && !slim && unix

package temporal_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
)

// Each row is a file, and becomes one.
func TestRequestsPerFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	const files = 300
	c.Rows = c.Rows[:files]
	c.putParts(files)
	var mu sync.Mutex
	phase, counts := "planning", map[string]int{}
	c.onRequest.Store(new(func(_ int, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/task") && strings.Contains(path, "/state/orders/"):
			phase = "staging"
		case r.URL.Query().Has("uploads") && r.URL.Query().Get("prefix") == "out/k/":
			phase = "commit"
		case strings.Contains(path, "/in/"):
			counts[phase+" input"]++
		case strings.Contains(path, "/out/k/sub") && !r.URL.Query().Has("partNumber") && !r.URL.Query().Has("uploads"):
			counts["output "+r.Method]++
		}
	}))
	c.run("k", "--from", c.url("in/*.csv"), "--checkpoint-rows=1", "--source-split-bytes=1MiB").Exits(0, "")
	c.assertExported("k")
	const few = 10 // such as the samples that validate a listing
	if scans := len(c.list("state/.submissions/", "/result")); scans != 2 || counts["planning input"] > files+few {
		t.Errorf("planning took %d tasks and %d requests for inputs", scans, counts["planning input"])
	}
	if counts["commit input"] > few || counts["output POST"] != files || counts["output HEAD"] != files || counts["output GET"] > 0 {
		t.Errorf("want a completion and an inspection of each output, and no more: %v", counts)
	}
}

func TestListingDetectsAChangedInput(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.putParts(100)
	reached, release := c.hold(nthPut(1, "/result"))
	client := c.startRun("k", "--from", c.url("in/*.csv"), "--checkpoint-rows=1000", "--source-split-bytes=1MiB")
	reached()
	c.put("in/50.csv", strings.ReplaceAll(c.get("in/50.csv"), "1", "2"))
	release()
	result := c.wait(client)
	result.Exits(4, "clinkctl abandon "+c.runID()+" --state "+c.url("state")).Says("in/50.csv")
	if files := c.list("out/", ".csv"); len(files) > 0 {
		t.Errorf("published %v", files)
	}
}
