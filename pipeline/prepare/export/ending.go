package export

import (
	"errors"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// maxRestarts limits how often in a row one command tries again because another run came first, or
// a table was altered.
const maxRestarts = 3

// ending says how a step of command.loop has ended. It has everything that nextStep needs.
type ending struct {
	// At most one of these is set. With neither, the request has no run yet.
	result *outcome.Result // of the run that stands for the request, which may have failed
	err    error           // a failure outside any run

	// What has happened.
	sourceMissing    bool // the source cannot be opened
	hasMoreParts     bool // the run has committed one part of a load or log, and more follow
	snapshotReleased bool // the source's snapshot was given up, to let its application go first
	sampleFailed     bool // a row does not fit the types that were inferred from a sample
	unsatisfied      bool // the run has committed, but not all that the request asks for

	// The remedies that are still worth trying. A step that cannot help clears its own flag.
	mayRetract  bool
	mayReplan   bool
	mayRestart  bool
	mayLeaveOut bool
}

// needsRun reports whether the request has neither a result nor an error yet.
func (e ending) needsRun() bool { return e.result == nil && e.err == nil }

// failure returns the error of the step or of its run, or nil.
func (e ending) failure() error {
	if e.result != nil {
		return e.result.Err()
	}
	return e.err
}

// isAborted reports whether there was a run, and it has ended in an abort.
func (e ending) isAborted() bool { return e.result != nil && e.result.Outcome == runstate.Aborted }

// isSuspended reports whether a run is stuck because a table rejected a row after the decision.
func (e ending) isSuspended() bool { return errors.Is(e.failure(), run.ErrSuspended) }

// isOutdated reports whether a run was aborted because a table changed between two of its key ranges,
// or a file disappeared before it was read.
func (e ending) isOutdated() bool {
	return e.isAborted() && (errors.Is(e.failure(), keyranges.ErrRedefined) || errors.Is(e.failure(), run.ErrFilesGone))
}

// exceededLimits returns the limits at which a run was aborted, or nil.
func (e ending) exceededLimits() []plan.Exceeded {
	if exceeded, ok := errors.AsType[*plan.LimitError](e.failure()); ok && e.isAborted() {
		return exceeded.Exceeded
	}
	return nil
}

// needsRestart reports whether the request needs a new run because another run has come first.
// The attempt has either lost a race, or only finished a predecessor.
func (e ending) needsRestart() bool {
	failure := e.failure()
	switch {
	case e.result == nil:
		return errors.Is(failure, stage.ErrOvertaken) || errors.Is(failure, publish.ErrRetracted)
	case e.isAborted():
		return errors.Is(failure, publish.ErrSlotLost) || errors.Is(failure, publish.ErrRetracted)
	}
	return e.unsatisfied
}

// endingOf describes a step's result or error. It changes nothing. Only the steps in attempts.go
// know hasMoreParts and mayRetract, so they add those themselves.
func (c *command) endingOf(result *outcome.Result, err error) ending {
	e := ending{
		result:           result,
		err:              err,
		sourceMissing:    c.missing != nil,
		snapshotReleased: c.guard.Err() != nil,
		mayRestart:       c.restarts < maxRestarts && !c.drainedPipe,
	}
	e.sampleFailed = c.sampleFailed(e)

	hasCommitted := result != nil && result.Outcome != "" && !e.isAborted()
	e.unsatisfied = hasCommitted && !policyOf(c.req).satisfiedBy(result.State())

	// Another plan can replace an attempt that has left no run behind, or one that can be retracted.
	leftNothing := result == nil || e.isAborted()
	retractable := e.isSuspended() && c.spec.PostponeTables
	e.mayReplan = c.tables != nil && (leftNothing || retractable)
	e.mayLeaveOut = c.spec.Source.FailedTo != "" && leftNothing && e.failure() != nil

	return e
}

// sampleFailed reports whether an attempt has met a bad row that types inferred from the whole
// source might accept. Only an attempt whose run was aborted, or never began, can be repeated.
func (c *command) sampleFailed(e ending) bool {
	bad, isBadRow := errors.AsType[*format.DataError](e.failure())
	if !isBadRow || c.sampling == schema.InferAll {
		return false
	}

	var p plan.Plan
	switch {
	case e.result == nil && c.tables != nil:
		p = c.tables.Root.Plan
	case e.isAborted():
		p, _ = plan.Decode(e.result.State().Begun.Plan) // an unreadable plan is not repeated
	}
	return schema.MayFitOtherTypes(p, bad)
}
