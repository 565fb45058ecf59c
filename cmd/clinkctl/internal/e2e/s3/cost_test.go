package s3_test

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
)

var runs = flag.Int("runs", 20, "number of runs after which TestCostOfRun compares the requests")

// TestCostOfRun checks that a job's past at most doubles the requests of a run, with or without its state.
func TestCostOfRun(t *testing.T) {
	t.Parallel()
	const early, window = 10, 30 // the cost of an incremental run has a shorter period
	for _, mode := range []string{"keyed", "dated", "incremental"} {
		for _, state := range []string{"kept", "lost"} {
			t.Run(mode+"/"+state, func(t *testing.T) {
				t.Parallel()
				w := newS3World(t)
				var requests atomic.Int64 // the store's log would be copied for each run
				w.handle.Store(new(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
					requests.Add(1)
					w.store.ServeHTTP(rw, r)
				})))
				var first, most int64
				for i := range *runs + window {
					name := fmt.Sprint("day", i)
					w.WriteFile(name+".csv", fmt.Sprintf("id\n%d\n", i))
					args := map[string][]string{
						"keyed":       {"--from", w.Path("{key}.csv"), "--key", name},
						"dated":       {"--from", w.Path("{key}.csv"), "--key", name, "--to", "s3://" + bucket + "/out/dt={key}"},
						"incremental": {"--from", w.Path("day*.csv"), "--incremental", "files"},
					}[mode]
					if state == "lost" {
						if err := os.RemoveAll(w.Path("state")); err != nil {
							t.Fatal(err)
						}
					}
					before := requests.Load()
					w.run(append(args, "--format", "parquet")...).Exits(0, "")
					cost := requests.Load() - before
					if i == early {
						first = cost
					} else if i >= *runs {
						most = max(most, cost)
					}
				}
				t.Logf("%d requests after %d runs, at most %d after %d", first, early, most, *runs)
				if most > 2*first {
					t.Fail()
				}
			})
		}
	}
}
