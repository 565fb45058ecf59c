package pipeline_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
)

type rowCounts = map[runstate.Token]int

// with returns the command after an edit.
func (c commandLine) with(edit func(*commandLine)) commandLine {
	edit(&c)
	return c
}

var (
	keyless    = commandLine{name: "job", from: "/src/1.csv", to: outA}
	keyedToDir = keyless.with(func(c *commandLine) { c.key = "2026-11-01" })
	unnamed    = keyless.with(func(c *commandLine) { c.name = "" })
	appending  = keyless.with(func(c *commandLine) { c.adds = true })
	byFiles    = keyless.with(func(c *commandLine) { c.incremental = true })

	toOtherDir = func(c *commandLine) { c.to = outB }
	fromOther  = func(c *commandLine) { c.from = "/src/2.csv" }
	masking    = func(c *commandLine) { c.masked = true }
	filtering  = func(c *commandLine) { c.where = "id <> 99" }
	nextKey    = func(c *commandLine) { c.key = "2026-11-02" }
)

// foreseen returns what plan says about an interrupted run.
func (w *mirrorWorld) foreseen(id runstate.Token) (action string) {
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		_, found, err := e.Catalog.Sources().Find(w.context(), p)
		must(w.t, err)
		runs, err := e.Exporter().Interrupted(w.context(), p, w.key(), 0, &found)
		must(w.t, err)
		if i := slices.IndexFunc(runs, func(r export.InterruptedRun) bool { return r.Run == id }); i >= 0 {
			action = string(runs[i].Action)
		}
	})
	return action
}

// eachState runs a test with a local state, and with one in an object store.
func eachState(t *testing.T, name string, test func(w *mirrorWorld)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		test(newDesk(t, *seed))

		shared := newDesk(t, *seed)
		shared.bucket = objectstest.New()
		test(shared)
	})
}

func TestCorrectedCommand(t *testing.T) {
	for _, tt := range []struct {
		name      string
		first     commandLine
		ctrlC     bool
		corrected commandLine
		want      string // the action, or "" for none
	}{
		{"same command", keyedToDir, true, keyedToDir, "finish"},
		{"key to another directory", keyedToDir, false, keyedToDir.with(toOtherDir), "leave"},
		{"key with a mask", keyedToDir, false, keyedToDir.with(masking), "discard"},
		{"key from another file", keyedToDir, false, keyedToDir.with(fromOther), "discard"},
		{"next key", daily, false, daily.with(nextKey), "finish"},
		{"next key after Ctrl-C", daily, true, daily.with(nextKey), "leave"},
		{"next key from another file", keyedToDir, true, keyedToDir.with(nextKey).with(fromOther), "leave"},
		{"next key with a mask", keyedToDir, false, keyedToDir.with(nextKey).with(masking), "leave"},
		{"key added", keyless, true, keyedToDir, "leave"},
		{"no key with a filter", keyless, false, keyless.with(filtering), "discard"},
		{"loop over files", appending, false, appending.with(fromOther), "discard"},
		{"wrong file", keyless, true, keyless.with(fromOther), "discard"},
		{"position with a mask", byFiles, false, byFiles.with(masking), "discard"},
		{"position to another directory", byFiles, false, byFiles.with(toOtherDir), "leave"},
		{"unnamed to another directory", unnamed, true, unnamed.with(toOtherDir), "leave"},
		{"unnamed from another file", unnamed, true, unnamed.with(fromOther), "discard"},
		{"unnamed and unrelated", unnamed, true, unnamed.with(fromOther).with(toOtherDir), ""},
		{"unnamed after SIGTERM", unnamed, false, unnamed.with(fromOther), "discard"},
	} {
		eachState(t, tt.name, func(w *mirrorWorld) {
			id := tt.first.stoppedAt(w, aCheckpoint, tt.ctrlC)
			if got := tt.corrected.enter(w).foreseen(id); got != tt.want {
				w.t.Errorf("plan says %q, want %q", got, tt.want)
			}

			r := tt.corrected.run(w, outcome.Done)
			want := rowCounts{r.Run: personRows}
			if tt.want == "finish" {
				want[id] = personRows
			}
			check := func() {
				w.t.Helper()
				if got := w.rowsByRun(outA, outB); len(got) != len(want) || got[id] != want[id] || got[r.Run] != personRows {
					w.t.Fatalf("the rows are %v, want %v:\n%s", got, want, w.log)
				}
			}
			check()

			warns := strings.Contains(strings.Join(r.Warnings.Strings(), " "), "clinkctl abandon "+string(id))
			if warns != (tt.want == "leave") || slices.Contains(w.incomplete(), id) != (tt.want == "leave" || tt.want == "") {
				w.t.Fatalf("warnings %q, incomplete runs %v", r.Warnings, w.incomplete())
			}
			if tt.want != "leave" {
				return
			}

			// Only its ID finishes the run now.
			for _, names := range [][]string{nil, {r.Job}} {
				if results := w.resume(names...); len(results) > 0 {
					w.t.Fatalf("resume %v: %s", names, show(results))
				}
			}
			check()

			// A plain export may not follow another into a directory, nor may a key that has read the same file.
			repeatsFile := tt.first.to == keyedToDir.to && tt.first.from == tt.corrected.from
			hasRival := tt.first.to == tt.corrected.to && (tt.first.key == "" || repeatsFile)
			if hasRival {
				w.expect(w.resume(string(id)), outcome.Unavailable)
				check()
				return
			}

			w.expect(w.resume(string(id)), outcome.Done)
			want[id] = personRows
			check()
		})
	}
}

func TestLeftRunWaitsForACommandThatDescribesIt(t *testing.T) {
	w := newDesk(t, *seed)
	wrong := keyedToDir.with(filtering)
	id := wrong.stoppedAt(w, aCheckpoint, false)
	keyedToDir.with(toOtherDir).run(w, outcome.Done, "left unfinished", "destination, filter")

	keyedToDir.with(nextKey).run(w, outcome.Done, "left unfinished")
	if rows := w.rowsByRun(outA)[id]; rows != 0 {
		t.Fatalf("%d rows are published", rows)
	}

	wrong.run(w, outcome.Done)
	if rows := w.rowsByRun(outA)[id]; rows != personRows || w.incomplete() != nil {
		t.Fatalf("%d rows are published, and %v are incomplete", rows, w.incomplete())
	}
}

func TestLeftRunIsAbandonedWithoutItsDirectory(t *testing.T) {
	w := newDesk(t, *seed)
	id := keyedToDir.stoppedAt(w, aCheckpoint, true)
	keyedToDir.with(toOtherDir).run(w, outcome.Done)

	removeAll(t, w.mem.Outside(), outA)
	keyedToDir.with(toOtherDir).run(w, outcome.Done, "clinkctl abandon "+string(id))
	w.expect(w.abandon(id), outcome.Done)
	if open := w.incomplete(); open != nil {
		t.Errorf("%v are incomplete", open)
	}
}

func TestLastCopyIsNotDiscarded(t *testing.T) {
	w := newDesk(t, *seed)
	id := keyedToDir.stoppedAt(w, aCheckpoint, true)
	must(t, w.mem.Outside().Remove("/src/1.csv"))

	corrected := keyedToDir.with(fromOther)
	corrected.run(w, outcome.Usage, "only copy", "clinkctl abandon "+string(id))
	corrected.with(toOtherDir).run(w, outcome.Done, "left unfinished")
	w.expect(w.abandon(id), outcome.Done)
	corrected.run(w, outcome.Done)
}

func TestCorrectedCommandAfterPublishedCheckpoints(t *testing.T) {
	secondLink := func(r runstate.Record) bool { return r.Ended != nil }
	inSteps := func(c *commandLine) { c.chain = true }
	plainRows := func(w *mirrorWorld) int {
		return len(slices.DeleteFunc(w.published(outA), func(line string) bool { return strings.Contains(line, "hidden") }))
	}

	t.Run("a key is refused", func(t *testing.T) {
		w := newDesk(t, *seed)
		first := keyedToDir.with(inSteps)
		id := first.stoppedAt(w, secondLink, true)
		first.with(masking).run(w, outcome.Usage, "has published 3 rows")
		w.checkRuns(outA, rowCounts{id: 3})

		first.run(w, outcome.Done)
		w.checkRuns(outA, rowCounts{id: personRows})
	})

	for name, at := range map[string]func(runstate.Record) bool{"between two": secondLink, "at a decision": theDecision} {
		t.Run("a position continues "+name, func(t *testing.T) {
			w := newDesk(t, *seed)
			first := byFiles.with(inSteps)
			first.stoppedAt(w, at, true)
			first.with(masking).run(w, outcome.Done)
			if all := len(w.published(outA)); all != personRows || plainRows(w) != 3 || w.incomplete() != nil {
				t.Fatalf("the rows are %q, and %v are incomplete", w.published(outA), w.incomplete())
			}
		})
	}
}

func TestStoppedCommandDecidesNothing(t *testing.T) {
	w := newShop(t, byReplace)
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		stop := listenForStop(e, true)
		e.OnRecord = func(s *runstate.State, r runstate.Record) {
			if r.Prepared != nil && s.Tiled() == nil {
				stop()
			}
		}
		if r := w.expect(e.Run(w.context(), p, "", 0), outcome.Incomplete); r.State().Decision != runstate.Undecided {
			t.Errorf("the decision is %q", r.State().Decision)
		}
	})

	// The job no longer has one of its tables.
	w.from["exclude_tables"] = []any{"orders"}
	w.run(outcome.Done, "discarded", "(tables)")
	if rows := w.published("orders"); rows != nil {
		t.Errorf("orders has %q", rows)
	}
}

// The scheduler executes a submission's coordinator again, however its job has changed since.
func TestClusterLeavesTheRunOfAWrongSubmission(t *testing.T) {
	var corrected plan.Plan
	c := newCluster(t, newWorld(t, 1, clusterRows), "k", func(p *plan.Plan) {
		corrected = *p
		corrected.Sinks = p.Sinks[1:]
		p.Sinks = p.Sinks[:1]
	})
	wrong, id := c.id, c.drainAt(isPrepared)

	var err error
	c.id, err = c.worker().Node().Submit(cluster.Submission{Plan: corrected, Key: "k"})
	must(t, err)
	if r := c.finish(outcome.Done); !strings.Contains(strings.Join(r.Warnings.Strings(), " "), "clinkctl resume "+string(id)) {
		t.Errorf("the warnings are %q", r.Warnings)
	}
	must(t, c.whole(outB, sourceRows(clusterRows)))

	c.id = wrong
	c.finish(outcome.Incomplete)
	if names, _ := c.visible(outA); len(names) != 1 { // only .clinkctl
		t.Errorf("the wrong destination has %q", names)
	}
	c.expect(t, c.worker().Resume(t.Context(), []string{string(id)}, run.ResumeOptions{}), outcome.Done)
	must(t, c.whole(outA, sourceRows(clusterRows)))
}
