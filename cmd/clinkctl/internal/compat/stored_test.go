//go:build linux

package compat

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const input = `id,city,amount,day
1,Oslo,1.0625,2026-01-01
2,Lima,2.0625,2026-01-02
3,Oslo,3.0625,2026-01-03
4,Pune,4.0625,2026-01-04
5,Lima,5.0625,2026-01-05
6,Kobe,6.0625,2026-01-06
7,Oslo,7.0625,2026-01-07
8,Pune,8.0625,2026-01-08
`

const (
	checkpoints = 4 // of two rows each
	declared    = ", columns: 'id:int32!,city:string,amount:float64,day:date'"
	s3State     = "s3://" + bucket + "/state"
	localCSV    = "{to: out/}"
	localTable  = "{to: out/, format: parquet}"
	s3CSV       = "{to: 's3://" + bucket + "/out/'}"
	s3Table     = "{to: 's3://" + bucket + "/out/', format: parquet}"
)

// phase is how far a release got with a run.
type phase int

const (
	committed     phase = iota
	undecided           // killed with half of the checkpoints prepared
	halfPublished       // killed after the decision, with some files visible
)

// fixture describes a run of a release.
type fixture struct {
	name                       string
	phase                      phase
	key, columns, sinks, state string
}

var fixtures = []fixture{
	{"committed-key", committed, "k", "", localTable, ""},
	{"committed", committed, "", declared, localTable, ""},
	{"committed-key-two-sinks", committed, "k", declared, localCSV + ", {to: out2/, format: ndjson}", ""},
	{"committed-key-dir", committed, "k", "", "{to: out/, layout: dir, marker: _SUCCESS}", ""},
	{"undecided-key", undecided, "k", declared, localCSV, ""},
	{"undecided", undecided, "", "", localTable, ""},
	{"half-published-key", halfPublished, "k", declared, localTable, ""},
	{"half-published", halfPublished, "", "", localCSV, ""},
	{"s3-committed-key", committed, "k", declared, s3Table, s3State},
	{"s3-committed", committed, "", "", s3CSV, s3State},
	{"s3-undecided-key", undecided, "k", "", s3Table, s3State},
	{"s3-undecided", undecided, "", declared, s3CSV, s3State},
	{"s3-half-published-key", halfPublished, "k", "", s3CSV, s3State},
	{"s3-half-published", halfPublished, "", declared, s3Table, s3State},
}

// halfForgotten is a committed run whose forget command was killed.
var halfForgotten = fixture{"half-forgotten", committed, "k", "", localCSV, ""}

const forgetArgs = "forget orders.yaml --key k --yes"

func (f fixture) job() string {
	return fmt.Sprintf("source: {path: in.csv%s}\nsinks: [%s]\ncheckpoint: {rows: 2}\n", f.columns, f.sinks)
}

func (f fixture) stateFlag() string { return " --state " + cmp.Or(f.state, "state") }

func (f fixture) runArgs() string {
	if f.key == "" {
		return "run orders.yaml" + f.stateFlag()
	}
	return "run orders.yaml --key " + f.key + f.stateFlag()
}

var runID = regexp.MustCompile(`\d{8}t\d{6}z[0-9a-f]{8}`)

// runID returns the ID of the only run in the state.
func (w *workspace) runID() string {
	return runID.FindString(strings.Join(slices.Collect(maps.Keys(w.contents("state/"))), " "))
}

// visible returns what readers see at the destinations.
func (w *workspace) visible() map[string]string {
	files := w.contents("out")
	maps.DeleteFunc(files, func(name, _ string) bool { return strings.Contains(name, "/.clinkctl/") })
	return files
}

// requireKept checks that files that were visible earlier are unchanged.
func (w *workspace) requireKept(before map[string]string) {
	w.t.Helper()
	after := w.visible()
	for name, data := range before {
		if now, ok := after[name]; !ok || now != data {
			w.t.Errorf("%s was changed or removed", name)
		}
	}
}

// requireExport runs commands and checks that the stored run, and no other, has then published
// every row once, leaving the files that were already visible unchanged.
func (w *workspace) requireExport(commands ...string) {
	run, before := w.runID(), w.visible()
	for _, args := range commands {
		w.ok(args)
	}
	w.ok("gc orders.yaml --yes --state absent")
	w.ok("verify orders.yaml --source --state absent")
	after := w.visible()
	w.requireKept(before)
	if after["out/_manifest-"+run+".json"] == "" {
		w.t.Error("the manifest is missing")
	}
	ext := ""
	for name, data := range after {
		if id := runID.FindString(name); id != "" && id != run {
			w.t.Errorf("%s does not belong to run %s", name, run)
		}
		if strings.HasPrefix(name, "out/sub") {
			ext = path.Ext(name)
			w.write(path.Base(name), data)
		}
	}
	w.ok("run --from sub*" + ext + " --to rows.csv --name read-back")
	if got := w.read("rows.csv"); got != input {
		w.t.Errorf("exported rows:\n%swant:\n%s", got, input)
	}
}

func TestStoredRuns(t *testing.T) {
	eachRelease(t, first, func(t *testing.T, release string) {
		for _, f := range fixtures {
			t.Run(f.name, func(t *testing.T) {
				t.Parallel()
				ways := map[string]func(*workspace){
					"resume": func(w *workspace) {
						w.requireExport("journal check "+w.runID()+f.stateFlag(), "resume"+f.stateFlag(), "status --check"+f.stateFlag())
					},
					"retry": func(w *workspace) { w.requireExport(f.runArgs(), f.runArgs()) },
				}
				if f.key != "" && f.phase != undecided {
					ways["retry with lost state"] = func(w *workspace) { w.requireExport(retryWithLostState) }
				}
				for name, way := range waysFor(release, ways) {
					t.Run(name, func(t *testing.T) { way(restore(t, release, f.name)) })
				}

				if f.phase == undecided {
					t.Run("abandon", func(t *testing.T) {
						w := restore(t, release, f.name)
						w.ok("abandon " + w.runID() + f.stateFlag())
						if n := len(w.visible()) + len(w.glob("out/.clinkctl/*/sub*")) + len(w.store.Uploads(bucket)); n > 0 {
							t.Errorf("%d files or uploads remain", n)
						}
					})
				}
			})
		}
	})
}

// forget understands stored manifests and forget notes, and the key stays committed.
func TestForget(t *testing.T) {
	eachRelease(t, first, func(t *testing.T, release string) {
		for _, name := range []string{"committed-key", "committed-key-two-sinks", "committed-key-dir", halfForgotten.name} {
			t.Run(name, func(t *testing.T) {
				w := restore(t, release, name)
				if len(w.visible()) == 0 {
					t.Fatal("the fixture has no files to delete")
				}
				w.ok(forgetArgs)
				w.ok("run orders.yaml --key k --state new-state")
				for file := range w.visible() {
					t.Errorf("%s remains", file)
				}
			})
		}
	})
}
