package pipeline_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

var daily = keyedToDir.with(func(c *commandLine) { c.to = outA + "/dt={key}" })

func TestDeletedFolderDoesNotBlockItsJob(t *testing.T) {
	fullyStaged := func() func(runstate.Record) bool {
		rows := int64(0)
		return func(r runstate.Record) bool {
			if r.Prepared != nil {
				rows += r.Prepared.Handles[0].Rows
			}
			return rows == personRows
		}
	}

	for name, next := range map[string]func(w *mirrorWorld, id runstate.Token){
		"run": func(w *mirrorWorld, _ runstate.Token) {},
		"next key": func(w *mirrorWorld, _ runstate.Token) {
			daily.with(nextKey).run(w, outcome.Done, "destination was deleted")
		},
		"resume": func(w *mirrorWorld, _ runstate.Token) {
			w.expect(w.resume(), outcome.Unavailable, "run the export again")
		},
		"abandon": func(w *mirrorWorld, id runstate.Token) { w.expect(w.abandon(id), outcome.Done) },
	} {
		eachState(t, name, func(w *mirrorWorld) {
			id := daily.stoppedAt(w, fullyStaged(), false)
			removeAll(w.t, w.mem.Outside(), outA+"/dt=2026-11-01")
			next(w, id)

			r := daily.run(w, outcome.Done)
			w.checkRuns(outA+"/dt=2026-11-01", rowCounts{r.Run: personRows})
			if open := w.incomplete(); open != nil {
				w.t.Errorf("%v are incomplete", open)
			}
		})
	}
}

func TestUnmountedDestinationStopsItsJob(t *testing.T) {
	for name, c := range map[string]commandLine{"a folder per key": daily, "one folder": keyedToDir} {
		t.Run(name, func(t *testing.T) {
			w := newDesk(t, *seed)
			id := c.stoppedAt(w, aCheckpoint, false)
			must(t, w.mem.Outside().Rename(outA, "/out/away"))
			must(t, mkdirAll(w.mem.Outside(), outA))

			// The next key leaves an index on the bare mount point.
			c.with(nextKey).run(w, outcome.Incomplete, "volume is mounted")
			c.run(w, outcome.Incomplete, "volume is mounted")

			removeAll(t, w.mem.Outside(), outA)
			must(t, w.mem.Outside().Rename("/out/away", outA))
			c.run(w, outcome.Done)
			w.checkRuns(outA, rowCounts{id: personRows})
		})
	}
}

func TestMissingVolumeIsRefusedWithoutAKey(t *testing.T) {
	w := newDesk(t, *seed)
	must(t, w.mem.Mount(outA))
	c := keyedToDir.with(func(c *commandLine) { c.key = "" })
	c.run(w, outcome.Done)

	must(t, w.mem.Unmount(outA))
	c.run(w, outcome.NeedsIntervention, "is not mounted there now", "mkdir -p "+outA+"/.clinkctl")
	w.checkRuns(outA, rowCounts{})

	must(t, mkdirAll(w.mem.Outside(), outA+"/.clinkctl"))
	r := c.run(w, outcome.Done)
	w.checkRuns(outA, rowCounts{r.Run: personRows})
}

func TestCorrectedCommandAfterItsOnlyFolderIsDeleted(t *testing.T) {
	w := newDesk(t, *seed)
	id := keyedToDir.stoppedAt(w, aCheckpoint, true)
	removeAll(t, w.mem.Outside(), outA)

	corrected := keyedToDir.with(masking)
	if r := corrected.run(w, outcome.Incomplete, "volume is mounted"); r.Next.String() != "clinkctl abandon "+string(id) {
		t.Fatalf("the next command is %q", r.Next)
	}
	if results := w.resume(); results != nil {
		t.Fatalf("resume: %s", show(results))
	}

	w.expect(w.abandon(id), outcome.Done)
	r := corrected.run(w, outcome.Done)
	w.checkRuns(outA, rowCounts{r.Run: personRows})
}

func TestAbandonAfterCtrlCNeedsNoFolder(t *testing.T) {
	w := newDesk(t, *seed)
	id := keyedToDir.stoppedAt(w, aCheckpoint, true)
	removeAll(t, w.mem.Outside(), outA)

	w.expect(w.abandon(id), outcome.Done)
	r := keyedToDir.run(w, outcome.Done)
	w.checkRuns(outA, rowCounts{r.Run: personRows})
}

func TestVanishedSourceFile(t *testing.T) {
	inbox := byFiles.with(func(c *commandLine) { c.from = "/src/*.csv" })

	for _, tt := range []struct {
		name, file, renamedTo string
		code                  outcome.Code
		rows                  int
	}{
		{"unread and deleted", "/src/2.csv", "", outcome.Done, personRows},
		{"unread and renamed", "/src/2.csv", "/src/3.csv", outcome.Done, 2 * personRows},
		{"read and renamed", "/src/1.csv", "/src/3.csv", outcome.Done, 2 * personRows},
		{"read and deleted", "/src/1.csv", "", outcome.NeedsIntervention, 0},
	} {
		vanish := func(w *mirrorWorld) {
			if tt.renamedTo == "" {
				must(w.t, w.mem.Outside().Remove(tt.file))
			} else {
				must(w.t, w.mem.Outside().Rename(tt.file, tt.renamedTo))
			}
		}
		check := func(w *mirrorWorld, results []outcome.Result) {
			w.t.Helper()
			w.expect(results, tt.code, tt.file)
			w.run(tt.code)
			if rows := len(w.published(outA)); rows != tt.rows {
				w.t.Errorf("%d rows, want %d", rows, tt.rows)
			}
		}

		t.Run(tt.name+" before the next command", func(t *testing.T) {
			w := newDesk(t, *seed)
			inbox.stoppedAt(w, aCheckpoint, false)
			vanish(w)
			check(w, w.try())
		})

		t.Run(tt.name+" during the run", func(t *testing.T) {
			w := inbox.enter(newDesk(t, *seed))
			var results []outcome.Result
			w.command(func(e *pipeline.Engine, p plan.Plan) {
				vanished := false
				e.OnRecord = func(_ *runstate.State, r runstate.Record) {
					isTime := r.Prepared != nil || r.Attempt != nil && tt.file == "/src/2.csv"
					if isTime && !vanished {
						vanished = true
						vanish(w)
					}
				}
				results = e.Run(t.Context(), p, "", 0)
			})
			check(w, results)
		})
	}
}
