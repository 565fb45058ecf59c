package export

import (
	"context"
	"errors"
	"testing"

	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func TestNextStep(t *testing.T) {
	failed := errors.New("failed")
	committed := resultOf("run", runstate.Done, nil)
	aborted := resultOf("run", runstate.Aborted, failed)
	lostSlot := resultOf("run", runstate.Aborted, publish.ErrSlotLost)
	suspended := resultOf("run", "", run.ErrSuspended)
	redefined := resultOf("run", runstate.Aborted, keyranges.ErrRedefined)

	for _, c := range []struct {
		name string
		last ending
		want step
	}{
		{"no run", ending{mayRetract: true, mayReplan: true}, beginRun},
		{"no run and no source", ending{sourceMissing: true}, findCommit},
		{"no source and no commit", ending{err: failed, sourceMissing: true}, done},
		{"a commit", ending{result: committed, mayRetract: true, mayRestart: true}, done},
		{"a failure", ending{result: aborted, mayRetract: true, mayRestart: true}, done},

		{"a rejected row", ending{result: suspended, mayRetract: true, mayReplan: true}, retract},
		{"a rejected row in a table that may wait", ending{result: suspended, mayReplan: true}, replan},
		{"a rejected row without a remedy", ending{result: suspended, mayRestart: true}, done},

		{"a part", ending{result: committed, hasMoreParts: true, unsatisfied: true}, nextPart},
		{"a release after a part", ending{result: committed, hasMoreParts: true, snapshotReleased: true}, nextPart},
		{"a release after the commit", ending{result: committed, snapshotReleased: true}, done},
		{"a release during the run", ending{result: aborted, snapshotReleased: true, mayReplan: true}, startOver},
		{"a release before the run", ending{err: failed, snapshotReleased: true, sampleFailed: true}, startOver},

		{"an empty replace", ending{err: errRedoEmpty, mayReplan: true}, redoEmpty},
		{"a misleading sample", ending{result: aborted, sampleFailed: true, mayReplan: true}, inferAll},
		{"an altered table", ending{result: redefined, mayRestart: true, mayReplan: true}, readAgain},
		{"an altered table too many", ending{result: redefined}, done},
		{"a failed table", ending{result: aborted, mayReplan: true}, replan},

		{"a predecessor", ending{result: committed, unsatisfied: true, mayRestart: true}, restart},
		{"a lost slot", ending{result: lostSlot, mayRestart: true}, restart},
		{"a lost slot too many", ending{result: lostSlot}, giveUp},
		{"a retracted predecessor", ending{err: publish.ErrRetracted, mayRestart: true}, restart},
		{"an unfinished retraction", ending{result: resultOf("run", "", publish.ErrRetracted), mayRestart: true}, done},
	} {
		if got := nextStep(c.last); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// endless is a tracker whose every run is followed by another.
type endless struct{ position.Tracker }

func (endless) Committed(context.Context, *request.Request, *outcome.Result) bool { return true }

func TestStepAfterAnAttempt(t *testing.T) {
	const own, other = "own", "other"
	failed := errors.New("failed")
	incremental := plan.Plan{Incremental: &plan.Incremental{}}
	inParts := command{tracker: endless{}}

	for name, c := range map[string]struct {
		command
		plan       plan.Plan
		result     *outcome.Result
		err        error
		mayRetract bool
		want       step
	}{
		"no run":                    {want: beginRun},
		"no run and no source":      {command: command{missing: failed}, want: findCommit},
		"an error":                  {err: failed, mayRetract: true, want: done},
		"its own commit":            {result: resultOf(own, runstate.Done, nil), plan: incremental, want: done},
		"an earlier commit":         {result: resultOf(other, runstate.Done, nil), want: done},
		"a predecessor's commit":    {command: inParts, result: resultOf(other, runstate.Done, nil), plan: incremental, want: restart},
		"one of several parts":      {command: inParts, result: resultOf(own, runstate.Done, nil), plan: incremental, want: nextPart},
		"a lost slot":               {result: resultOf(own, runstate.Aborted, publish.ErrSlotLost), want: restart},
		"bad data":                  {result: resultOf(own, runstate.Aborted, failed), want: done},
		"overtaken before it began": {err: stage.ErrOvertaken, want: restart},
		"overtaken too often":       {command: command{restarts: maxRestarts}, err: stage.ErrOvertaken, want: giveUp},
		"overtaken with a pipe":     {command: command{drainedPipe: true}, err: stage.ErrOvertaken, want: giveUp},
		"a rejected row":            {result: resultOf(other, "", run.ErrSuspended), mayRetract: true, want: retract},
		"a rejected row again":      {result: resultOf(other, "", run.ErrSuspended), want: done},
	} {
		c.req = &request.Request{Plan: c.plan, Run: own}
		_, c.guard = yield.New(t.Context(), nil, 0)
		if c.tracker == nil {
			c.tracker = position.TrackerOf(plan.Plan{})
		}

		end := c.endAttempt(t.Context(), c.result, c.err)
		end.mayRetract = c.mayRetract
		if got := nextStep(end); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
