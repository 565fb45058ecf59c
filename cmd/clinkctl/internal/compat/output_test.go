//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

var (
	// enumerated matches the fields whose values programs compare. Of others only the type is pinned.
	enumerated = regexp.MustCompile(`\.(code|outcome|decision|event|fate)$|runs\[\]\.state$|(problems|leftovers)\[\]\.kind$|^\.(backends|formats)\[\]\.name$`)
	// incidental matches the fields whose presence depends on the build or the time.
	incidental = regexp.MustCompile(`^\.(commit|date)$|\.live\b`)
	metricLine = regexp.MustCompile(`(?m)^(\w+)\{(.*\bjob="orders".*)\}`)
	labelName  = regexp.MustCompile(`(\w+)=`)
)

// uploadExpiry gives staged files a deadline that the test never reaches.
var uploadExpiry = s3test.LifecycleRule{ID: "abort", AbortIncompleteAfter: 36500}

func (f facts) addFields(label string, v any) {
	leaves("", v, func(path string, v any) {
		if enumerated.MatchString(path) {
			f.add("%s: %s = %v", label, path, v)
		} else if !incidental.MatchString(path) {
			f.add("%s: %s %T", label, path, v)
		}
	})
}

// TestInterfaceOutput pins exit codes, metric names and the fields of --json output, events and manifests.
func TestInterfaceOutput(t *testing.T) {
	t.Parallel()
	f := facts{}
	var w *workspace
	observe := func(code int, args string) {
		w.t.Helper()
		out, _ := w.run(code, args+" --json", "CLINKCTL_EVENTS=events", "CLINKCTL_METRICS_FILE=metrics")
		for values := json.NewDecoder(strings.NewReader(out)); values.More(); {
			var v any
			check(w.t, values.Decode(&v))
			f.addFields(strings.Fields(args)[0], v)
		}
		for _, m := range metricLine.FindAllStringSubmatch(w.contents("metrics")["metrics"], -1) {
			for _, label := range labelName.FindAllStringSubmatch(m[2], -1) {
				f.add("metric: %s{%s}", m[1], label[1])
			}
		}
		for line := range strings.Lines(w.contents("events")["events"]) {
			event := decode(w.t, line)
			f.addFields(fmt.Sprint("event ", event["event"]), event)
		}
	}
	t.Run("new runs", func(t *testing.T) {
		w = newWorkspace(t, "output")
		w.write("in.csv", input+"x,Oslo,1,2026-01-09\n")
		w.write("orders.yaml", fixture{columns: declared, sinks: localTable}.job())
		const tolerant = " orders.yaml --key k --on-bad-row reject --rejects-to bad/"
		observe(0, "version")
		observe(0, "backends")
		observe(0, "plan --from in.csv --to one.csv")
		observe(0, "run --from in.csv --to one.csv")
		observe(65, "run orders.yaml")
		observe(0, "run"+tolerant)
		observe(0, "run"+tolerant)
		observe(0, "plan"+tolerant)
		observe(0, "run"+tolerant+" --again 1")
		observe(0, "status")
		for _, name := range w.glob("out/_manifest-*") {
			f.addFields("manifest", decode(t, w.read(name)))
		}
		observe(0, "forget orders.yaml --keep-last 1 --yes")
		if offers(seventh) {
			observe(0, "run --from in.csv --to checked/ --check count(*)>=previous_count")
		}
		_, progress := w.run(0, "run --from in.csv --to other/ --progress json --log-format json")
		for line := range strings.Lines(progress) {
			if v := decode(t, line); v["level"] == nil {
				f.addFields("progress", v)
			}
		}
	})
	t.Run("dropped checkpoint", func(t *testing.T) {
		w = restore(t, first, "undecided-key")
		w.remove("state/*/*/progress.json") // its age decides whether the run counts as active
		observe(0, "status")
		observe(0, "journal check "+w.runID())
		observe(0, "resume --from-sink out --state new-state")
		w.remove("out/.clinkctl/*/sub*")
		observe(0, "resume")
	})
	t.Run("abandoned", func(t *testing.T) {
		w = restore(t, first, "undecided")
		observe(0, "abandon "+w.runID())
	})
	t.Run("damaged journal", func(t *testing.T) {
		w = restore(t, first, "undecided")
		journal := w.glob("state/orders/*/journal")[0]
		w.write(journal, strings.Replace(w.read(journal), `"attempt"`, `"damaged"`, 1))
		observe(4, "resume")
		observe(0, "abandon --damaged --because test "+w.runID())
	})
	t.Run("lost file", func(t *testing.T) {
		w = restore(t, first, "half-published")
		w.remove("state/*/*/progress.json") // its age decides whether the run counts as active
		observe(0, "status")
		var lost string
		for _, staged := range w.glob("out/.clinkctl/*/sub*") {
			if lost = strings.TrimSuffix(path.Base(staged), ".a1") + ".csv"; len(w.glob("out/"+lost)) == 0 {
				w.remove(staged)
				break
			}
		}
		observe(4, "resume")
		observe(0, "resolve "+w.runID()+" "+lost+" --as lost --because test")
		observe(0, "journal show "+w.runID())
		observe(0, "status")
	})
	// observeStored also pins the values that later runs search for in manifests.
	observeStored := func(name string, commands func()) {
		t.Run(name, func(t *testing.T) {
			w = restore(t, second, name)
			commands()
			observe(0, "status")
			observe(0, "journal show "+strings.Split(w.glob("state/orders/*/journal")[0], "/")[2])
			for _, file := range w.glob("out/_manifest-*") {
				manifest := decode(t, w.read(file))
				f.addFields("manifest", manifest)
				f.add("%s: guarantee %q, position %v", name, manifest["guarantee"], manifest["position"])
			}
		})
	}
	if offers(second) {
		observeStored("chain-undecided-key", func() {
			w.remove("state/*/*/progress.json")
			observe(0, "status")
			observe(3, "status --check")
			observe(0, "gc orders.yaml")
			observe(0, "resume")
		})
		observeStored("cursor-id", func() {
			w.insertOrders(5, 6, 0)
			observe(0, "plan orders.yaml")
			observe(0, "run orders.yaml")
			observe(0, "run orders.yaml")
		})
		observeStored("overwrite-committed", func() {
			observe(0, "doctor orders.yaml --key k")
			observe(0, "run orders.yaml --key k --overwrite")
			observe(0, "verify orders.yaml --source")
			observe(0, "gc orders.yaml --keep-journals 0 --yes")
			w.remove(w.glob("out/sub*")[0])
			w.write(w.glob("out/sub*")[0], "altered")
			w.write("out/other.csv", "unlisted")
			observe(4, "verify orders.yaml")
		})
		observeStored("half-published", func() {
			w.remove("out/.clinkctl/*/sub*")
			observe(0, "resume --rebuild")
		})
		t.Run("expiring uploads", func(t *testing.T) {
			w = restore(t, second, "expiring-uploads")
			w.store.SetLifecycle(bucket, uploadExpiry)
			observe(0, "doctor orders.yaml")
			observe(3, "resume --commit-only")
			observe(0, "status")
		})
	}
	if offers(third) {
		t.Run("many tables", func(t *testing.T) {
			w = restore(t, third, "tables-committed")
			w.execShop("DROP TABLE unused")
			observe(0, "plan orders.yaml --key next")
			observe(4, "run orders.yaml --key next")
			observe(0, "status")
			observe(0, "history orders.yaml")
			observe(0, "journal show "+strings.Split(w.glob("state/orders/*/journal")[0], "/")[2])
			for _, file := range append(w.glob("out/_manifest-*"), w.glob("out/*/*/_manifest-*")...) {
				f.addFields("manifest", decode(t, w.read(file)))
			}
			observe(0, "forget orders.yaml --key k")
			w.remove("out/orders/dt=k/sub*")
			observe(4, "verify orders.yaml")
		})
		t.Run("cursors of many tables", func(t *testing.T) {
			w = restore(t, third, "tables-cursor-committed")
			w.insertIntoTables(9, 10)
			observe(0, "plan orders.yaml")
			observe(0, "run orders.yaml")
			observe(0, "position orders.yaml --move-to 2 --for-table orders")
			observe(0, "history orders.yaml")
		})
		t.Run("position of files", func(t *testing.T) {
			w = restore(t, third, "position-skipped")
			w.write("in/2.csv", ids(3, 4))
			observe(0, "position orders.yaml")
			observe(0, "position orders.yaml --redo-file in/1.csv")
			w.write("in/1.csv", ids(0, 0))
			observe(0, "position orders.yaml")
		})
		t.Run("known losses", func(t *testing.T) {
			w = restore(t, third, "cursor-losses")
			observe(4, "run orders.yaml")
			observe(0, "position orders.yaml")
			observe(4, "status --check")
		})
		t.Run("failed and missing keys", func(t *testing.T) {
			w = restore(t, third, "failed-attempt")
			observe(1, "status --check --failed-keys")
			w.write("in.csv", ids(1, 2))
			observe(4, "run orders.yaml --keys 2026-01-01..2026-01-02,2026-01-04 --var region=eu --where id>1"+sameFile())
			observe(0, "history orders.yaml --var region=eu")
			f.addFields("manifest", decode(t, w.read(w.glob("out/_manifest-*")[0])))
		})
	}
	if offers(fourth) {
		t.Run("file names", func(t *testing.T) {
			w = restore(t, fourth, "parts-committed")
			observe(0, "plan orders.yaml --key next"+sameFile())
			observe(0, "run orders.yaml --keys 2026-01-01..2026-01-02"+sameFile())
			observe(0, "history orders.yaml --since 24h")
			observe(0, "gc orders.yaml --prune")
			f.addFields("manifest", decode(t, w.read(w.glob("out/_manifest-*")[0])))
		})
		t.Run("stale key", func(t *testing.T) {
			w = restore(t, fourth, "stale-key")
			observe(4, keyedArgs)
			observe(4, "status --check --failed-keys")
		})
	}
	if offers(fifth) {
		t.Run("findings", func(t *testing.T) {
			w = restore(t, fifth, "findings")
			observe(4, "run orders.yaml --key open")
			observe(4, "status --check")
		})
	}
	if offers(sixth) {
		t.Run("base plan", func(t *testing.T) {
			w = restore(t, sixth, "base-committed")
			observe(0, "journal show "+strings.Split(w.glob("state/orders/*/journal")[0], "/")[2])
		})
	}
	if offers(seventh) {
		t.Run("checks", func(t *testing.T) {
			w = restore(t, seventh, "checked-committed")
			w.write("in.csv", ids(1, 2))
			observe(65, "run orders.yaml --key next")
		})
		t.Run("loaders", func(t *testing.T) {
			w = restore(t, seventh, "loader-failed")
			observe(0, "status orders.yaml")
			observe(0, "load orders.yaml --loader warehouse --dry-run")
		})
	}
	if !t.Failed() {
		f.require(t, "output")
	}
}
