package life_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// A cursor's run is killed after its commit decision, and one sink is restored to before that run. Its
// files cannot be rebuilt, so the advice must lead to the rows that the source still has.
func TestCursorRowsDeclaredLost(t *testing.T) {
	for name, first := range map[string]bool{"first run": true, "later run": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := &life{setup: setup{TwoSinks: true, Dated: true}, t: t}
			l.beginCursor(newSQLiteSource, newDirectory)
			j := l.jobs[0]
			if first {
				l.kill(0, l.runArguments(j, nil)...) // gives the sinks their IDs
			} else {
				l.export(j, nil)
			}
			l.insertRows(4)
			l.backUp(j, 0)
			l.killAfterMark(l.runArguments(j, nil))
			restored := l.otherThanHome()
			l.restore(j, restored)

			failure := l.call(l.runArguments(j, nil)...)
			moves := rewinds(failure)
			if failure.Code != 4 || len(moves) != 1 || strings.Contains(fmt.Sprint(moves), "beginning") != first {
				t.Fatalf("exit %d with the moves %q", failure.Code, moves)
			}
			if resolved := l.call(l.advice(j, failure, nil)...); resolved.Code != 0 || len(rewinds(resolved)) != 1 {
				t.Fatalf("resolve exits %d, and must say how to export the rows again", resolved.Code)
			}
			l.repeatingAt(j, l.sinks[1-restored])
			l.call(moves[0]...)
			l.catchUp()
		})
	}
}

// killAfterMark kills a run at ever later steps, until it has written its commit record.
func (l *life) killAfterMark(args []string) {
	before := l.marks("a") + l.marks("b")
	for step := 0; l.marks("a")+l.marks("b") == before; step += 2 { // too little to publish a file
		if step == 100 {
			l.t.Fatal("no run writes a commit record")
		}
		l.must(os.RemoveAll(l.state())) // so that each run takes the same steps
		l.kill(step, args...)
	}
}

// marks counts the commit records of a sink.
func (l *life) marks(sink string) (n int) {
	dir := l.path("%s/out/.clinkctl/", sink)
	entries, _ := os.ReadDir(dir) // it may not exist yet
	for _, e := range entries {
		if text, _ := os.ReadFile(dir + e.Name()); strings.HasPrefix(e.Name(), "key-") && strings.Contains(string(text), `"journal"`) {
			n++
		}
	}
	return n
}

// otherThanHome returns the index of the sink that has no commit records.
func (l *life) otherThanHome() int {
	if l.marks("a") > 0 {
		return 1
	}
	return 0
}
