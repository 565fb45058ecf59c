package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// The dated directories are as a shell would fill them in.
var personDestinations = []string{outA, outB, "/out/2026-11-01", "/out/2026-11-02", "north", "south"}

// person types commands, stops and kills them, edits them, and sometimes resumes or abandons a run.
type person struct {
	w      *mirrorWorld
	random *rand.Rand
	cmd    commandLine
	story  []string

	begunBy     map[runstate.Token]commandLine
	interrupted map[runstate.Token]bool // Ctrl-C has stopped it at some time
	left        map[runstate.Token]bool // another command of its name and key has completed since
}

// TestPerson checks that no destination ever gets rows that neither the current command, an earlier
// decision nor an explicit resume has asked for.
func TestPerson(t *testing.T) {
	t.Parallel()
	people := 40
	if *long {
		people = 3000
	}

	left := 0
	for i := range uint64(people) {
		p := &person{w: newDesk(t, *seed+i), random: rand.New(rand.NewPCG(*seed, i)),
			begunBy: map[runstate.Token]commandLine{}, interrupted: map[runstate.Token]bool{}, left: map[runstate.Token]bool{}}
		p.cmd = commandLine{name: pick(p.random, "job", "job", ""), key: pick(p.random, "", "2026-11-01"), from: "/src/1.csv",
			to: pick(p.random, personDestinations...), mode: pick(p.random, "append", "replace", "upsert")}
		p.cmd.incremental = p.cmd.key == "" && p.random.IntN(3) == 0

		for range 8 {
			p.act()
		}
		left += len(p.left)
		p.tidyUp()
	}
	if left == 0 {
		t.Error("no run was ever left")
	}
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func (p *person) tell(format string, args ...any) {
	p.story = append(p.story, fmt.Sprintf(format, args...))
}

func (p *person) fail(format string, args ...any) {
	p.w.t.Helper()
	p.w.t.Fatalf("with -seed %d: %s\n%s\n%s", *seed, fmt.Sprintf(format, args...), strings.Join(p.story, "\n"), p.w.log)
}

// act takes one action, and checks the rows that appear.
func (p *person) act() {
	p.cmd.enter(p.w)
	before := p.w.rowsByRun(personDestinations...)
	open := p.w.incomplete()
	decided := p.decided(open)

	var asked func(runstate.Token) bool
	switch n := p.random.IntN(10); {
	case n < 7 || len(open) == 0:
		p.edit()
		asked = p.run(open)
	case n == 7:
		p.tell("resume")
		p.w.resume()
		asked = func(id runstate.Token) bool { return !p.left[id] && !p.interrupted[id] }
	case n == 8:
		named := pick(p.random, open...)
		p.tell("resume %s", named)
		p.w.resume(string(named))
		delete(p.left, named)
		delete(p.interrupted, named)
		asked = func(id runstate.Token) bool { return id == named }
	default:
		named := pick(p.random, open...)
		p.tell("abandon %s", named)
		p.w.abandon(named)
		asked = func(runstate.Token) bool { return false }
	}

	for id, rows := range p.w.rowsByRun(personDestinations...) {
		if rows > before[id] && !asked(id) && !decided[id] {
			p.fail("nobody has asked for the rows of run %s, begun by %+v", id, p.begunBy[id])
		}
	}
}

// decided returns those runs that have a decision to commit, even if their journals lack it.
func (p *person) decided(open []runstate.Token) map[runstate.Token]bool {
	decided := map[runstate.Token]bool{}
	for _, id := range open {
		p.w.fork().command(func(e *pipeline.Engine, _ plan.Plan) {
			r := e.Resume(p.w.context(), []string{string(id)}, run.ResumeOptions{CommitOnly: true})[0]
			decided[id] = r.Run == id && r.State().Decision == runstate.Commit
		})
	}
	return decided
}

// edit changes at most one setting.
func (p *person) edit() {
	switch c := &p.cmd; p.random.IntN(10) {
	case 0:
		c.from = pick(p.random, "/src/1.csv", "/src/2.csv")
	case 1, 2:
		c.to = pick(p.random, personDestinations...)
	case 3:
		c.mode = pick(p.random, "append", "replace", "upsert")
	case 4:
		c.masked = !c.masked
	case 5:
		c.where = pick(p.random, "", "id <> 3", "id <> 12")
	case 6:
		if !c.incremental {
			c.key = pick(p.random, "", "2026-11-01", "2026-11-02", "other")
		}
	case 7:
		c.name = pick(p.random, "job", "second", "")
	}
}

// run runs the command, which may be stopped or killed. It returns what the command has asked for.
func (p *person) run(open []runstate.Token) (asked func(runstate.Token) bool) {
	ending, at := pick(p.random, "ends", "ends", "Ctrl-C", "Ctrl-C", "SIGTERM", "kill", "kill"), 10+p.random.IntN(50)
	wasInterrupted := func(id runstate.Token) bool { return p.interrupted[id] && slices.Contains(open, id) }
	described := map[runstate.Token]bool{}
	for _, id := range open {
		described[id] = p.cmd.describes(p.begunBy[id], wasInterrupted(id))
	}

	own, stopped := p.runUntil(ending, at, func(b *runstate.Begun) { described[b.Export()] = true })

	for _, id := range p.w.incomplete() {
		if _, known := p.begunBy[id]; !known { // it was killed while its journal was being created
			p.begunBy[id] = p.cmd
		}
		switch {
		case described[id]:
			delete(p.left, id)
			p.interrupted[id] = stopped && ending == "Ctrl-C" && id == own.Run
		case !stopped && own.Code == outcome.Done && p.cmd.name != "" && slices.Contains(open, id):
			if earlier := p.begunBy[id]; earlier.name != p.cmd.name || earlier.key != p.cmd.key {
				continue
			}
			p.left[id] = true
		}
	}
	return func(id runstate.Token) bool { return described[id] }
}

// runUntil runs the command, and ends it in the given way at its write with the number at. It calls
// begun for each new export, and returns the command's own result.
func (p *person) runUntil(ending string, at int, begun func(*runstate.Begun)) (own outcome.Result, stopped bool) {
	var killed *mirrorWorld
	var results []outcome.Result
	p.cmd.enter(p.w).command(func(e *pipeline.Engine, plan plan.Plan) {
		stop := listenForStop(e, ending == "Ctrl-C")
		e.OnRecord = func(s *runstate.State, r runstate.Record) {
			if _, known := p.begunBy[s.Begun.Export()]; !known {
				p.begunBy[s.Begun.Export()] = p.cmd
				begun(s.Begun)
			}
		}
		p.w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if op.Modifies() || modifiesDatabase(op) {
				at--
			}
			if at == 0 && !stopped && ending != "ends" {
				stopped = true
				if ending == "kill" {
					killed = p.w.fork()
				}
				stop()
			}
			return vfs.Fault{}
		})
		results = e.Run(p.w.context(), plan, p.cmd.key, 0)
		p.w.mem.OnOp(nil)
	})
	own = results[len(results)-1]
	p.tell("run %+v: %s (%v), run %s, exit %d %s", p.cmd, ending, stopped, own.Run, own.Code, own.Error)
	if killed != nil {
		killed.log = p.w.log
		p.w = killed
	}
	return own, stopped
}

// describes reports whether a command may finish the undecided run of an earlier one.
func (c commandLine) describes(earlier commandLine, interrupted bool) bool {
	if !c.toTable() {
		c.mode = earlier.mode
	}

	if !interrupted && datekey.Precedes(earlier.key, c.key) {
		c.key = earlier.key
	}
	return c == earlier
}

// tidyUp checks that the commands which the warnings suggest end every run.
func (p *person) tidyUp() {
	for _, id := range p.w.incomplete() {
		if outcome.WorstOf(p.w.abandon(id)) != outcome.Done {
			p.w.resume(string(id))
		}
	}

	// A table may reject the rows of a run that was begun in another mode.
	for _, id := range p.w.incomplete() {
		if r := p.w.resume(string(id))[0]; r.Code != outcome.NeedsIntervention {
			p.fail("run %s does not end: %s", id, r.Error)
		}
	}
}
