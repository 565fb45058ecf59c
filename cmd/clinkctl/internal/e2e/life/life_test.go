// Package life_test plays random lives of a job against a model of the rows that each destination
// must hold. A failing life is shrunk, and its transcript is printed.
package life_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var (
	lives  = flag.Int("lives", 20, "number of lives per destination; a cursor and many tables play a quarter as many")
	seed   = flag.Uint64("seed", 1, "seed of the first life; 0 is random")
	scoped = flag.Bool("scoped", false, "use replace_where in every life of a table")
)

const stepsPerLife = 30

func TestMain(m *testing.M) {
	harness.MainSlim(m, map[string]func(){"clinkctl-mortal": mainMortal})
}

func TestFiles(t *testing.T) { play(t, newDirectory, "") }

func TestCursor(t *testing.T) { playCursor(t, newSQLiteSource, newDirectory) }

// setup is what stays the same throughout a life.
type setup struct {
	Keyed    bool // otherwise incremental
	Dated    bool // a keyed job writes to dt={key}
	TwoSinks bool
	IDs      uint8 // seeds the IDs, which decide where the commit records are
	Chained  bool  // the jobs start with commit: checkpoint
	Evolving bool  // the jobs infer their columns, with on_schema_change: evolve
}

// step is one event. The step decides what N selects, such as a file or the moment of a kill.
type step struct {
	Name string
	Job  int
	N    int
}

// reporter is a *rapid.T, or the *testing.T of a life with fixed steps.
type reporter interface {
	rapid.TB
	Cleanup(func())
}

// life is two jobs that export different rows of one source to the same destinations.
type life struct {
	setup
	t        reporter
	dir      string
	checkout string // holds the source
	host     int
	rotated  bool   // the jobs connect to PostgreSQL as the second user
	release  string // a released binary that begins the life, if any
	commands int
	happened []string // the names of the steps so far
	stops    int      // how often a job has needed manual intervention
	scopes   scopes
	jobs     []*job
	files    []*file
	sinks    []*sink
	nextID   int
	shape    shape
	values   map[int]row  // by ID
	table    *sourceTable // nil if the source is files
}

// play runs the lives of a file source. open creates the first destination of each.
func play(t *testing.T, open func(*life, string) destination, release string) {
	playEvents(t, events, *lives, func(l *life) {
		l.release = release
		l.begin(open)
		l.addFirstFiles()
	})
}

func playEvents(t *testing.T, events map[string]event, count int, begin func(*life)) {
	playSteps(t, stepNames(events), count, func(l *life, steps []step) {
		begin(l)
		for _, s := range steps {
			l.take(events, s)
		}
		l.t.Log("== catching up")
		l.catchUp()
	})
}

// take plays one step.
func (l *life) take(events map[string]event, s step) {
	l.t.Logf("== %v", s)
	l.happened = append(l.happened, s.Name)
	events[s.Name].do(l, l.jobs[s.Job], s.N)
	l.check()
}

// playSteps draws count lives with steps of the given names, and passes each to live.
func playSteps(t *testing.T, names []string, count int, live func(*life, []step)) {
	for name, value := range map[string]any{"checks": count, "seed": *seed, "nofailfile": true} {
		if err := flag.Set("rapid."+name, fmt.Sprint(value)); err != nil {
			t.Fatal(err)
		}
	}
	anyStep := rapid.Custom(func(t *rapid.T) step {
		return step{rapid.SampledFrom(names).Draw(t, "name"), rapid.IntRange(0, 3).Draw(t, "job") / 3, rapid.IntRange(0, 39).Draw(t, "n")}
	})
	rapid.Check(t, func(t *rapid.T) {
		l := &life{setup: rapid.Make[setup]().Draw(t, "setup"), t: t}
		steps := rapid.SliceOfN(anyStep, stepsPerLife, stepsPerLife).Draw(t, "steps")
		live(l, slices.DeleteFunc(steps, func(s step) bool { return s.Name == idle }))
	})
}

// makeDirectories creates the directory of the life, and the checkout in it.
func (l *life) makeDirectories() {
	var err error
	l.dir, err = os.MkdirTemp("", "life")
	l.must(err)
	l.t.Cleanup(func() { l.must(os.RemoveAll(l.dir)) })
	l.checkout, l.values = l.path("checkout"), map[int]row{}
	l.must(os.MkdirAll(l.checkout, 0o700))
}

func (l *life) begin(open func(*life, string) destination) {
	l.makeDirectories()
	if l.Evolving = l.Evolving && l.release == ""; l.Evolving {
		l.shape.columns = []string{"kg"}
	}
	l.sinks = []*sink{newSink(open(l, "a"))}
	l.chooseScopes()
	if l.TwoSinks {
		l.sinks = append(l.sinks, newSink(newDirectory(l, "b")))
	}
	for region, name := range []string{"even", "odd"} {
		l.jobs = append(l.jobs, &job{names: []string{name}, region: region, glob: "*.csv", checkpoints: l.Chained})
	}
}

// addFirstFiles gives the first job a new file. Before that, a release runs the job for a few nights.
func (l *life) addFirstFiles() {
	const releasedNights = 3

	first := l.jobs[0]
	if l.release != "" {
		for range releasedNights {
			f := l.addFile(first, false)
			l.execute(l.release, nil, l.runArguments(first, f)...)
		}
	}
	l.addFile(first, false)
}

func (l *life) path(format string, args ...any) string {
	return l.dir + "/" + fmt.Sprintf(format, args...)
}

func (l *life) must(err error) {
	if err != nil {
		l.t.Fatal(err)
	}
}

// job exports the rows whose ID has the parity region.
type job struct {
	names       []string // the last is the current one
	region      int
	glob        string
	filter      string // appended to the condition, without changing its meaning
	checkpoints bool
	started     bool
}

func (j *job) name() string { return j.names[len(j.names)-1] }

// jobFile writes a job's current settings and returns the file's path.
func (l *life) jobFile(j *job) string {
	var text strings.Builder
	fmt.Fprintf(&text, "name: %s\nwhere: region = %d%s\ncheckpoint: {rows: 2}\ncommit_wait: 0s\n", j.name(), j.region, j.filter)
	source := fmt.Sprintf("path: '%s/{key}.csv', format: csv", l.checkout)
	switch {
	case l.table != nil:
		source = fmt.Sprintf("path: '%s', table: s", l.table.url())
		text.WriteString(l.table.settings())
	case !l.Keyed:
		source = fmt.Sprintf("path: '%s/%s', format: csv", l.checkout, j.glob)
		text.WriteString("incremental: files\n")
	}
	fmt.Fprintf(&text, "commit: %s\n", map[bool]string{true: "checkpoint", false: "run"}[j.checkpoints && !l.scopes.used])
	columns := ", columns: '" + strings.Join(l.fixedColumns(), ":int64,") + ":int64'"
	if l.Evolving {
		columns = ""
		text.WriteString("on_schema_change: evolve\n")
	}
	fmt.Fprintf(&text, "source: {%s%s}\nsinks:\n", source, columns)
	for i, s := range l.sinks {
		settings := s.settings(l.Keyed && l.Dated)
		if i == 0 && l.scopes.used {
			settings += fmt.Sprintf(", replace_where: 'batch = {key} AND region = %d'", j.region)
		}
		fmt.Fprintf(&text, "  - {%s}\n", settings)
	}
	name := l.path("job%d.yaml", j.region)
	l.must(os.WriteFile(name, []byte(text.String()), 0o600))
	return name
}
