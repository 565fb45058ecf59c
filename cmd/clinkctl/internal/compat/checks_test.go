//go:build linux

package compat

// These fixtures have journals of format 8, whose plan has checks.

import (
	"strings"
	"testing"
)

// checkedJob passes its checks with the IDs 1 to 8.
const checkedJob = `defaults: 2
source: {path: in.csv}
sinks: [{to: out/}]
checkpoint: {rows: 2}
checks: ['sum(id) >= 36', 'count(*) >= previous_count']
`

func TestCheckedRuns(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		for _, name := range []string{"checked-committed", "checked-undecided", "checked-half-published"} {
			ways := map[string]string{"resume": "resume", "retry": keyedArgs}
			if name != "checked-undecided" {
				ways["lost state"] = retryWithLostState
			}

			finishing(t, release, name, ways, func(w *workspace, finish string) {
				if journal := w.read(w.glob("state/orders/*/journal")[0]); !strings.Contains(journal, `"journal":8`) {
					w.t.Fatalf("the journal does not have format 8:\n%s", journal)
				}
				before := w.visible()

				w.ok(finish)
				w.requireIDs(1, 8)
				w.requireKept(before)

				// These rows fail only the check on the stored previous_count.
				w.write("in.csv", ids(101, 107))
				w.run(65, "run orders.yaml --key next --state absent")
				w.requireIDs(1, 8)
			})
		}
	})
}

// The release was killed while it staged the IDs 0 to 7, whose sum is too small.
func TestStoredCheckStopsAResumedRun(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		w := restore(t, release, "checked-failing")
		w.run(65, "resume")
		for name := range w.visible() {
			t.Errorf("%s was published", name)
		}
	})
}
