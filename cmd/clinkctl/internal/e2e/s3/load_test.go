package s3_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// TestCostOfLoad checks that a loader's requests do not grow with its history, and that an idle call reads
// no manifest and writes nothing, although another job shares the destination.
func TestCostOfLoad(t *testing.T) {
	t.Parallel()
	for name, to := range map[string]string{"flat": "out", "dated": "out/dt={key}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newS3World(t)
			url := "s3://" + bucket + "/" + to
			load := func(exports int) []s3test.Request {
				before := len(w.store.Requests())
				handed := w.call("load", w.job(), "--set", "sinks.0.to="+url, "--loader", "w", "--quiet", "--", "cat").Exits(0, "").Handovers()
				if len(handed) != exports {
					t.Fatalf("got %d exports, want %d", len(handed), exports)
				}
				return w.store.Requests()[before:]
			}

			var busy, idle []int
			for day := range 8 {
				w.run("--to", url, "--key", fmt.Sprint(day), "--mode", "append").Exits(0, "")
				w.run("--to", url, "--key", fmt.Sprint("other", day), "--name", "other", "--mode", "append").Exits(0, "")
				busy = append(busy, len(load(1)))

				requests := load(0)
				idle = append(idle, len(requests))
				for _, r := range requests {
					if r.Verb != s3test.ListObjectsV2 && !strings.HasSuffix(r.Key, "/.clinkctl/id") {
						t.Errorf("an idle call has sent %s %s", r.Verb, r.Key)
					}
				}
			}

			t.Logf("requests for one export: %v; idle: %v", busy, idle)
			if busy[7] > busy[1] || idle[7] > idle[1] {
				t.Fail()
			}
		})
	}
}

// TestStatusFindsLoader checks that a job's name is enough on the host that runs its loader.
func TestStatusFindsLoader(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.run("--key", "k").Exits(0, "")

	before := len(w.store.Requests())
	w.call("status", "--check", "orders").Exits(0, "")
	if requests := w.store.Requests()[before:]; len(requests) > 0 {
		t.Errorf("without a loader, status has sent %v", requests)
	}

	w.call("load", w.job(), "--loader", "w", "--", "false").Exits(1, "")
	w.call("status", "--check", "orders").Exits(1, "").Prints("loader w", "the command failed")
}
