package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

var repeatedSources = []string{"/src/1.csv", "/src/2.csv", "/src/*.csv"}

// repeater is a person whose commands never have a flag that asks for
// duplicates. Every source row has its own ID.
type repeater struct {
	*person
	next      string                              // what the person turns to after a refusal: a key, or a position
	hasTurned bool                                // some command has had that
	fileOf    map[string]string                   // the source file of each row ID
	replaces  map[runstate.Token][]runstate.Token // by each overwrite
	seen      map[string]int                      // how often the outcomes have occurred, for all people
}

// TestPersonWhoRepeats checks that no sequence of such commands duplicates a row, and that only
// --overwrite deletes one.
func TestPersonWhoRepeats(t *testing.T) {
	t.Parallel()
	people := 60
	if *long {
		people = 3000
	}

	seen := map[string]int{}
	for i := range uint64(people) {
		p := &person{w: newDesk(t, *seed+i), random: rand.New(rand.NewPCG(*seed, i)), begunBy: map[runstate.Token]commandLine{}}
		p.cmd = commandLine{name: pick(p.random, "job", "", ""), from: pick(p.random, repeatedSources...), to: pick(p.random, outA, "north")}

		r := &repeater{person: p, next: pick(p.random, "key", "position"), fileOf: map[string]string{}, replaces: map[runstate.Token][]runstate.Token{}, seen: seen}
		for id := range 2 * personRows {
			r.fileOf[fmt.Sprint(id)] = repeatedSources[id/personRows]
		}

		for range 12 {
			r.act()
		}
	}

	for _, outcome := range []string{"exported", "nothing to do", "refused", "deleted", "stopped"} {
		if seen[outcome] == 0 {
			t.Errorf("the outcome %q has never occurred", outcome)
		}
	}
}

// An interrupted run must not add its rows to those of an export that was made in the meantime.
func TestInterruptedRunYieldsToLaterExport(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"", "1"} {
		w := newDesk(t, *seed)
		plain := commandLine{name: "job", from: "/src/1.csv", to: "north"}
		stopped, replacing := plain, plain
		stopped.key = key
		replacing.overwrite = true
		replacing.masked = true

		stopped.stoppedAt(w, aCheckpoint, false)
		must(t, w.clock.Sleep(t.Context(), time.Minute))
		later := replacing.run(w, outcome.Done)

		plain.run(w, outcome.Usage, "already has an earlier export")
		stopped.run(w, outcome.Usage)
		w.checkRuns("north", map[runstate.Token]int{later.Run: personRows})
	}
}

// An interrupted incremental run yields to a later export of one of its files, and to no other.
func TestInterruptedIncrementYieldsToExportOfItsFiles(t *testing.T) {
	t.Parallel()
	for _, to := range []string{outA, "north"} {
		stopped := commandLine{incremental: true, from: "/src/2.csv", to: to}

		t.Run("wider pattern to "+path.Base(to), func(t *testing.T) {
			w := newDesk(t, *seed)
			wider := stopped
			wider.from = "/src/*.csv"

			stopped.stoppedAt(w, aCheckpoint, false)
			must(t, w.clock.Sleep(t.Context(), time.Minute))
			later := wider.run(w, outcome.Done)

			stopped.run(w, outcome.Usage, "earlier exports that may be its own")
			w.checkRuns(to, map[runstate.Token]int{later.Run: 2 * personRows})
		})

		t.Run("other file to "+path.Base(to), func(t *testing.T) {
			w := newDesk(t, *seed)
			other := stopped
			other.from = "/src/1.csv"

			id := stopped.stoppedAt(w, aCheckpoint, false)
			must(t, w.clock.Sleep(t.Context(), time.Minute))
			later := other.run(w, outcome.Done)

			stopped.run(w, outcome.Done)
			w.checkRuns(to, map[runstate.Token]int{id: personRows, later.Run: personRows})
		})

		t.Run("backfill to "+path.Base(to), func(t *testing.T) {
			w := newDesk(t, *seed)
			nightly := commandLine{incremental: true, name: "job", from: "/src/*.csv", to: to}
			backfill := commandLine{name: "job", key: "1", from: "/src/3.csv", to: to}

			first := nightly.run(w, outcome.Done)
			must(t, write(w.mem.Outside(), "/src/3.csv", "id,name\n20,a\n21,b\n22,c\n23,d\n24,e\n25,f\n26,g\n"))
			must(t, w.clock.Sleep(t.Context(), time.Minute))
			nightly.stoppedAt(w, aCheckpoint, false)
			must(t, w.clock.Sleep(t.Context(), time.Minute))
			later := backfill.run(w, outcome.Done)

			nightly.run(w, outcome.Done)
			w.checkRuns(to, map[runstate.Token]int{first.Run: 2 * personRows, later.Run: 7})
		})
	}
}

// The first run of a cursor reads the whole table, so it is refused after a later export of that table. A
// later run starts again from its position.
func TestInterruptedCursorYieldsToLaterExport(t *testing.T) {
	t.Parallel()
	newCursorJob := func() *mirrorWorld {
		w := newShop(t, load{job: byCursor.job})
		w.onlyTable("items")
		delete(w.job, "on_schema_change")
		return w
	}
	interrupt := func(w *mirrorWorld) {
		w.stopAt(aCheckpoint, false)
		must(t, w.clock.Sleep(t.Context(), time.Minute))
	}
	exportWholeTable := func(w *mirrorWorld) {
		job := w.job
		w.job, w.fixedKey = settings{"name": "backfill"}, "1"
		w.run(outcome.Done)
		w.job, w.fixedKey = job, ""
	}
	checkRows := func(w *mirrorWorld, want int) {
		t.Helper()
		if got := len(w.published("items")); got != want {
			t.Errorf("the table has %d rows, want %d:\n%s", got, want, w.log)
		}
	}

	first := newCursorJob()
	interrupt(first)
	exportWholeTable(first)
	first.run(outcome.Usage, "may be its own")
	checkRows(first, 2)

	second := newCursorJob()
	second.run(outcome.Done)
	trade(second)
	interrupt(second)
	exportWholeTable(second)
	second.run(outcome.Done, "another export has reached")
	checkRows(second, 6)
}

// act changes the command or its surroundings, runs a command, and checks the destination's rows.
func (r *repeater) act() {
	must(r.w.t, r.w.clock.Sleep(r.w.t.Context(), time.Minute))
	r.change()

	// resume publishes a run as it was begun, even if a run of another mode has exported its rows since.
	r.hasTurned = r.hasTurned || r.cmd.key != "" || r.cmd.incremental
	before := r.w.published(r.cmd.to)
	if r.random.IntN(8) == 0 && !r.hasTurned {
		r.tell("resume")
		r.cmd.enter(r.w).resume()
	} else {
		r.runCommand(before)
	}

	after := r.w.published(r.cmd.to)
	r.checkUnique(after)
	r.checkDeleted(before, after)
}

// change does at most one thing between two commands.
func (r *repeater) change() {
	c, file := &r.cmd, pick(r.random, repeatedSources[:2]...)
	text, err := vfs.ReadFile(r.w.mem.Outside(), file)
	must(r.w.t, err)

	c.overwrite = false
	switch r.random.IntN(14) {
	case 0:
		c.from = pick(r.random, repeatedSources...)
	case 1:
		c.masked = !c.masked
	case 2:
		c.where = pick(r.random, "", "id <> 3", "id <> 12")
	case 3:
		r.tell("download %s again", file)
		r.w.replace(r.w.t, file, text)
	case 4:
		id := fmt.Sprint(len(r.fileOf))
		r.fileOf[id] = file
		r.tell("add row %s to %s", id, file)
		r.w.replace(r.w.t, file, fmt.Appendf(text, "%s,late\n", id))
	case 5:
		if _, err := r.w.mem.Outside().Stat(state); err == nil {
			r.tell("lose the state")
			removeAll(r.w.t, r.w.mem.Outside(), state)
		}
	case 6, 7, 8:
		c.key, c.incremental, c.chain = "", false, false
		c.overwrite = true
	case 9:
		isPlain := c.key == "" && !c.incremental
		c.key, c.incremental = "", isPlain && r.next == "position"
		if isPlain && r.next == "key" {
			c.key = "1"
		}
	case 10:
		c.chain = !c.chain
	}
}

// runCommand runs the command, which may be stopped or killed. before has the destination's rows.
func (r *repeater) runCommand(before []string) {
	ending, at := pick(r.random, "ends", "ends", "ends", "Ctrl-C", "SIGTERM", "kill", "kill"), 10+r.random.IntN(70)
	own, stopped := r.runUntil(ending, at, func(b *runstate.Begun) {
		for _, old := range b.Supersedes {
			r.replaces[b.Run] = append(r.replaces[b.Run], old.Run)
		}
	})

	isPlain := r.cmd.key == "" && !r.cmd.incremental
	switch {
	case stopped:
		r.seen["stopped"]++
	case own.Code == outcome.Usage:
		r.seen["refused"]++
		awaitsRows := strings.Contains(own.Error, "is receiving the rows")
		if isPlain && !awaitsRows && len(r.w.published(r.cmd.to)) == 0 {
			r.fail("a command was refused, although its destination is empty")
		}
	case own.Code == outcome.Done && own.Already:
		r.seen["nothing to do"]++
		if isPlain && len(own.Warnings) == 0 {
			r.checkCurrent()
		}
	case own.Code == outcome.Done:
		r.seen["exported"]++
		if isPlain && (len(before) == 0 || r.cmd.overwrite) && len(own.Warnings) == 0 {
			r.checkCurrent()
		}
	case strings.Contains(own.Error, "did not export the files that were added or changed"):
		r.seen["outdated"]++
	case isPlain:
		r.fail("a command has failed")
	}
}

// rowOf returns the ID and the run of a published line.
func rowOf(line string) (id string, run runstate.Token) {
	fields := strings.Split(line, ",")
	return fields[0], runstate.Token(fields[2])
}

// reads reports whether a command's source has a row.
func (r *repeater) reads(c commandLine, id string) bool {
	matches, _ := path.Match(c.from, r.fileOf[id]) // the patterns are valid
	return matches
}

// checkCurrent fails unless the destination has every row that the command selects.
func (r *repeater) checkCurrent() {
	lines := r.w.published(r.cmd.to)
	for id := range r.fileOf {
		isWanted := r.reads(r.cmd, id) && r.cmd.where != "id <> "+id
		isThere := slices.ContainsFunc(lines, func(line string) bool {
			return strings.HasPrefix(line, id+",") && strings.Contains(line, "hidden") == r.cmd.masked
		})
		if isWanted && !isThere {
			r.fail("the command has succeeded, but the destination lacks row %s: %v", id, lines)
		}
	}
}

// checkUnique fails if a row is there twice. A directory shows both copies while an overwrite has yet to
// write its manifest.
func (r *repeater) checkUnique(lines []string) {
	var leaving []runstate.Token
	for run, old := range r.replaces {
		if _, err := r.w.mem.Outside().Stat(path.Join(r.cmd.to, runstate.ManifestName(run))); err != nil && r.w.rowsByRun(r.cmd.to)[run] > 0 {
			leaving = append(leaving, old...)
		}
	}

	ids := map[string]bool{}
	for _, line := range lines {
		id, run := rowOf(line)
		if slices.Contains(leaving, run) {
			continue
		}
		if ids[id] {
			r.fail("row %s is duplicated: %v", id, lines)
		}
		ids[id] = true
	}
}

// checkDeleted fails if a row is gone, unless the destination has the rows of a later overwrite. In a
// directory, that overwrite must have read the row's file.
func (r *repeater) checkDeleted(before, after []string) {
	for _, line := range before {
		if slices.Contains(after, line) {
			continue
		}
		r.seen["deleted"]++

		id, old := rowOf(line)
		isAskedFor := slices.ContainsFunc(after, func(line string) bool {
			_, run := rowOf(line)
			c := r.begunBy[run]
			return run > old && c.overwrite && (c.toTable() || r.reads(c, id))
		})
		if !isAskedFor {
			r.fail("nobody has asked to delete %s: %v", line, after)
		}
	}
}
