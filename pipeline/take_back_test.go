package pipeline_test

import (
	"reflect"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

func toTable(mode string) commandLine {
	return commandLine{name: "job", key: "1", from: "/src/1.csv", to: "prod", mode: mode}
}

func toStaging(c *commandLine) { c.to = "staging" }

// decidedOn fills the table prod, and returns a run of a command that was stopped just after its decision.
func decidedOn(w *mirrorWorld, c commandLine) (id runstate.Token, before rowCounts) {
	toTable(c.mode).with(fromOther).with(func(c *commandLine) { c.key = "0" }).run(w, outcome.Done)
	before = w.rowsByRun("prod")
	*w = *c.enter(w).killedAfter(theDecision)
	return w.incomplete()[0], before
}

func TestDecisionThatChangedNoTableIsTakenBack(t *testing.T) {
	for _, mode := range []string{"append", "replace", "upsert"} {
		wrong := toTable(mode)
		for name, takeBack := range map[string]func(*mirrorWorld, runstate.Token){
			"abandon": func(w *mirrorWorld, id runstate.Token) {
				for range 2 {
					if r := w.expect(w.abandon(id), outcome.Done); r.Outcome != runstate.Aborted {
						w.t.Errorf("the outcome is %q", r.Outcome)
					}
				}
			},
			"corrected command": func(w *mirrorWorld, _ runstate.Token) { wrong.with(toStaging).run(w, outcome.Done, "took back") },
			"without a name": func(w *mirrorWorld, id runstate.Token) {
				w.expect(w.abandon(id), outcome.Done)
				first := wrong.with(func(c *commandLine) { c.name = "" })
				first.stoppedAt(w, theDecision, true)
				first.with(toStaging).run(w, outcome.Done, "took back")
			},
		} {
			t.Run(mode+"/"+name, func(t *testing.T) {
				t.Parallel()
				w := newDesk(t, *seed)
				id, before := decidedOn(w, wrong)
				takeBack(w, id)
				w.checkRuns("prod", before)
				if w.incomplete() != nil || w.spooled() != nil {
					t.Fatalf("the runs %v and the spools %v are left", w.incomplete(), w.spooled())
				}

				// Its key and its table are free.
				r := wrong.with(masking).run(w, outcome.Done)
				if rows := w.rowsByRun("prod"); rows[r.Run] != personRows || rows[id] != 0 {
					t.Errorf("the rows are %v", rows)
				}
			})
		}
	}
}

func TestOtherDecisionsStand(t *testing.T) {
	t.Run("a changed table", func(t *testing.T) {
		w := newDesk(t, *seed)
		wrong := toTable("upsert")
		var killed *mirrorWorld
		w.mem.OnOp(func(vfs.Op) vfs.Fault {
			if killed == nil && len(w.published("prod")) > 0 {
				killed = w.fork()
			}
			return vfs.Fault{}
		})
		wrong.run(w, outcome.Done)

		id := killed.incomplete()[0]
		killed.expect(killed.abandon(id), outcome.Incomplete, "it has already changed a table")
		wrong.with(toStaging).run(killed, outcome.Done, "cannot be taken back, because it has already changed a table")
		killed.checkRuns("prod", rowCounts{id: personRows})
	})

	t.Run("files", func(t *testing.T) {
		w := newDesk(t, *seed)
		id := keyedToDir.stoppedAt(w, theDecision, true)
		w.expect(w.abandon(id), outcome.Incomplete, "only PostgreSQL and MySQL tables")
		keyedToDir.with(toOtherDir).run(w, outcome.Done, "cannot be taken back")
		w.checkRuns(outA, rowCounts{id: personRows})
	})

	t.Run("the only copy", func(t *testing.T) {
		w := newDesk(t, *seed)
		id, before := decidedOn(w, toTable("replace"))
		must(t, w.mem.Outside().Remove("/src/1.csv"))

		corrected := toTable("replace").with(fromOther).with(toStaging)
		corrected.run(w, outcome.NeedsIntervention, "only copy", "clinkctl abandon "+string(id))
		if results := w.resume(); results != nil {
			t.Fatalf("resume: %s", show(results))
		}
		w.checkRuns("prod", before)

		f := w.fork()
		f.expect(f.resume(string(id)), outcome.Done)
		f.checkRuns("prod", rowCounts{id: personRows})

		w.expect(w.abandon(id), outcome.Done)
		corrected.run(w, outcome.Done)
		w.checkRuns("prod", before)
	})
}

func (w *mirrorWorld) shopTables() (tables []memtable.Table) {
	for _, name := range []string{"orders", "items"} {
		table, _ := w.mirror.Table(name)
		tables = append(tables, table)
	}
	return tables
}

// decidedInShop returns a world whose second run has been killed just after its decision, and that run.
func decidedInShop(t *testing.T, l load) (*mirrorWorld, runstate.Token) {
	w := newShop(t, l)
	w.keyed = l.job == nil
	if l.name == byCursor.name { // which sees no deletes
		w.sync()
		trade(w)
	} else {
		nextWindow(w)
	}
	w = w.killedAfter(theDecision)
	return w, w.incomplete()[0]
}

// TestTakingBackSurvivesAKillAtEveryOperation kills abandon before each operation that modifies a file or
// a database. Repeating it must leave the tables as they were. Any other command may finish the run
// instead, but never a part of it.
func TestTakingBackSurvivesAKillAtEveryOperation(t *testing.T) {
	t.Parallel()
	for _, l := range []load{byLog, byCursor, byReplace, byUpsert} {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			w, id := decidedInShop(t, l)
			before := w.shopTables()
			checkUntouched := func(w *mirrorWorld) {
				t.Helper()
				if !reflect.DeepEqual(w.shopTables(), before) || w.incomplete() != nil {
					t.Fatalf("the tables are %v, want %v; incomplete: %v\n%s", w.shopTables(), before, w.incomplete(), w.log)
				}
			}

			var ops []vfs.Op
			var killed []*mirrorWorld
			w.mem.OnOp(func(op vfs.Op) vfs.Fault {
				if op.Modifies() || modifiesDatabase(op) {
					ops = append(ops, op)
					killed = append(killed, w.fork())
				}
				return vfs.Fault{}
			})
			w.expect(w.abandon(id), outcome.Done)
			w.mem.OnOp(nil)
			checkUntouched(w)

			for i, f := range thinned(killed) {
				checkAt(t, "a kill", ops[i], func() {
					again := f.fork().afterPowerLoss(*seed + uint64(i))
					again.expect(again.abandon(id), outcome.Done)
					checkUntouched(again)
					again.sync()

					stateless := f.fork()
					stateless.loseState()
					stateless.sync()
					f.sync()
				})
			}
			t.Logf("%d operations", len(ops))
		})
	}
}

// TestTakingBackRacesAPublisher lets a process with another state finish the run before each request
// of abandon. The run is then either taken back or applied whole.
func TestTakingBackRacesAPublisher(t *testing.T) {
	t.Parallel()
	for _, l := range []load{byLog, byReplace, byUpsert} {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			start, id := decidedInShop(t, l)
			before := start.shopTables()
			outcomes := map[outcome.Code]int{}

			for k := 1; ; k++ {
				w, other := start.fork(), start.fork()
				other.mirror = w.mirror
				calls := 0
				w.mem.OnOp(func(op vfs.Op) vfs.Fault {
					if modifiesDatabase(op) {
						calls++
					}
					if modifiesDatabase(op) && calls == k {
						other.resume(string(id))
					}
					return vfs.Fault{}
				})
				code := outcome.WorstOf(w.abandon(id))
				w.mem.OnOp(nil)
				if calls < k {
					break
				}

				outcomes[code]++
				if code == outcome.Done && !reflect.DeepEqual(w.shopTables(), before) {
					t.Fatalf("at request %d, the run was taken back, but the tables are %v", k, w.shopTables())
				}
				w.sync()
			}
			if outcomes[outcome.Done] == 0 || outcomes[outcome.Incomplete] == 0 {
				t.Errorf("the exit codes were %v", outcomes)
			}
		})
	}
}

func TestResolveAsLostDeletesNoRows(t *testing.T) {
	for _, l := range []load{byReplace, byUpsert} {
		t.Run(l.name, func(t *testing.T) {
			w, id := decidedInShop(t, l)
			before := w.shopTables()
			resolve := func(sink string) (results []outcome.Result) {
				w.command(func(e *pipeline.Engine, _ plan.Plan) {
					results = append(results, e.ResolveAll(w.context(), id, sink, runstate.AsLost, "test"))
				})
				if !reflect.DeepEqual(w.shopTables(), before) {
					t.Fatalf("the tables are %v, want %v", w.shopTables(), before)
				}
				return results
			}

			w.expect(resolve(memtable.URL+"?table=orders"), outcome.Incomplete, "has yet to delete rows from "+memtable.URL+"?table=items")
			if r := w.expect(resolve(""), outcome.Done); r.Outcome != runstate.Partial {
				t.Errorf("the outcome is %q", r.Outcome)
			}
		})
	}
}
