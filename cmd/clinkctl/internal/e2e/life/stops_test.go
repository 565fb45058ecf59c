package life_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// choices lists the messages with which a job may stop for an operator, and the events of which one must
// have happened before. Any other stop is a false alarm.
var choices = []struct {
	message string // a regular expression
	after   []string
}{
	{"is not the directory to which this job has exported", damage},
	{"has no closing quote", []string{"bad file"}},
	{"source files changed after they were exported", []string{"corrected file"}},
	{"already published and now differ|cannot rebuild from the source", []string{"corrected file"}},
	{"no longer in the source", []string{"archived file"}},
	{"no longer exists; restore the source", []string{"archived file", "edit"}},
	{"different job configuration|belongs to (another )?job", []string{"edit"}},
	{"this job has no position", append([]string{"edit", secondJob}, damage...)},
	{"was abandoned after publishing|only some checkpoints", append([]string{"abandon", "corrected file", "edit"}, damage...)},
	{"belongs to run .* of another job|no table matches .* apart from the excluded", []string{"single-table job"}},
	{"was missing from the source in run .* and is back with", []string{"removed table"}},
	{"the records of the files that this job exported before run .* were deleted", []string{"early cleanup"}},
	{"LOST: |rows were declared lost", append([]string{"consumer", "forget"}, damage...)},
	{"so it lacks|is partial|exported in part|has lost its commit records|removed or recreated|was quarantined|was dropped|42P01|emptied or recreated", damage},
}

// damage lists the events that take committed or staged rows from a destination.
var damage = []string{"restore", "table loss", "deleted directory"}

// secondJob happens when the second job first runs, which clinkctl cannot tell from an edit of the first.
const secondJob = "second job"

// countStop counts a run that no scheduler would retry, and fails unless the person has a choice.
func (l *life) countStop(r result) {
	if len(l.happened) == 0 || !slices.Contains([]int{4, 64, 65}, r.Code) { // a test without steps does its own damage
		return
	}
	l.stops++
	for _, c := range choices {
		caused := slices.ContainsFunc(c.after, func(event string) bool { return slices.Contains(l.happened, event) })
		if caused && regexp.MustCompile(c.message).MatchString(r.text) {
			return
		}
	}
	l.t.Fatalf("a false alarm: exit %d without a cause that choices lists", r.Code)
}

// alarmed runs a job's health check. A failure needs an operator too.
func (l *life) alarmed(j *job) bool {
	failed := l.call("status", l.jobFile(j), "--check", "--failed-keys").Code != 0
	if failed {
		l.stops++
	}
	return failed
}

// TestStops plays each sequence of events in a job that has run before, and counts how often it needs a
// person until it has caught up and is healthy.
func TestStops(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]struct{ keyed, incremental, cursor int }{
		"new file, new rows, killed run, lost state, run, other host": {},
		"consumer, new file, new rows, archived file, backfill":       {},
		"namesake, rollback":     {},
		"interrupted correction": {},
		"unfinished file":        {keyed: 1},
		"lost key":               {keyed: 1},
		"bad file":               {incremental: 1},

		"new rows, run, deleted newest row, quiet run, lost state, quiet run, new rows": {},
		"emptied inbox, quiet run, lost state, quiet run, new file":                     {},
		"many runs, prune, lost state, new file, new rows":                              {},
		"cleanup, lost state, new file, new rows, quiet run":                            {},
		"early cleanup, new file, new rows":                                             {},
		"early cleanup, lost state, new file, new rows":                                 {incremental: 1},
	} {
		for mode, stops := range map[string]int{"keyed": want.keyed, "incremental": want.incremental, "cursor": want.cursor} {
			t.Run(mode+"/"+script, func(t *testing.T) {
				t.Parallel()
				l := &life{setup: setup{Keyed: mode == "keyed"}, t: t}
				l.playScript(mode == "cursor", newSQLiteSource, newDirectory, script)
				if l.stops != stops {
					t.Errorf("%d stops, want %d", l.stops, stops)
				}
			})
		}
	}
}

// playScript plays those of the named events that the life's kind of source has.
func (l *life) playScript(cursor bool, source func(*life) database, open func(*life, string) destination, script string) {
	own := events
	if cursor {
		own = cursorEvents
		l.beginCursor(source, open)
	} else {
		l.begin(open)
		l.addFirstFiles()
	}
	l.run(l.jobs[0], 0)
	for name := range strings.SplitSeq(script, ", ") {
		if own[name].do != nil {
			l.take(own, step{Name: name, N: 4})
		} else if events[name].do == nil && cursorEvents[name].do == nil {
			l.t.Fatalf("there is no event %q", name)
		}
	}
	l.catchUp()
	if l.alarmed(l.jobs[0]) {
		l.t.Fatal("the job has caught up, but fails its health check")
	}
}
