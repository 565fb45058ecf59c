package export

import (
	"context"
	"errors"
)

// loop takes steps until the request has its final result or error. Each step returns how it has
// ended, and nextStep chooses the following step from that value alone.
//
// An ordinary export takes one step, beginRun. The steps in retries.go try to remove an obstacle.
// If they succeed, they return neither a result nor an error, which leads to beginRun again.
func (c *command) loop(ctx context.Context, last ending) ending {
	for {
		switch nextStep(last) {
		case beginRun:
			last = c.beginRun(ctx, last)
		case findCommit:
			last = c.findCommit(ctx)
		case retract:
			last = c.retract(ctx, last)
		case nextPart:
			last = c.nextPart(ctx, last)
		case startOver:
			last = c.startOver(ctx, last)
		case redoEmpty:
			last = c.redoEmpty(ctx)
		case widen:
			last = c.widen(ctx, last)
		case inferAll:
			last = c.inferAll(ctx)
		case readAgain:
			last = c.readAgain(ctx, last)
		case replan:
			last = c.replan(ctx, last)
		case restart:
			last = c.restart(ctx, last)
		case relist:
			last = c.relist(ctx)
		case leaveOut:
			last = c.leaveOut(ctx, last)
		case giveUp:
			return c.giveUp(last)
		case done:
			return last
		}
	}
}

// step is what a command does next. Except for done, the method of the same name carries it out.
type step string

const (
	beginRun   step = "begin a run and finish it"
	findCommit step = "look for a commit that satisfies the request"
	retract    step = "take back a run that a table has rejected"
	nextPart   step = "continue after a committed part"
	startOver  step = "wait for the application, and take a new snapshot"
	redoEmpty  step = "export an empty key again"
	widen      step = "widen a column for a value that does not fit"
	inferAll   step = "infer the types from the whole source"
	readAgain  step = "read the source as it is now"
	replan     step = "copy or postpone single tables"
	restart    step = "try again after another run"
	relist     step = "list the source without the files that were just archived"
	leaveOut   step = "export the other files without a bad one"
	giveUp     step = "fail because other runs have come first"
	done       step = "report the result"
)

// nextStep chooses the step that follows an ending. It is a pure function.
//
// The order of the cases matters. For example, releasing the snapshot makes the reading of a table
// fail. That calls for a new snapshot, and must not postpone the table.
func nextStep(last ending) step {
	if last.needsRun() {
		if last.sourceMissing {
			return findCommit
		}
		return beginRun
	}

	failure := last.failure()
	switch {
	case last.isSuspended() && last.mayRetract:
		return retract
	case last.hasMoreParts:
		return nextPart
	case failure != nil && last.snapshotReleased:
		return startOver
	case errors.Is(failure, errRedoEmpty):
		return redoEmpty
	case errors.Is(failure, errArchived):
		return relist
	case last.exceededLimits() != nil:
		return widen
	case last.sampleFailed:
		return inferAll
	case last.isOutdated() && last.mayRestart:
		return readAgain
	case last.mayReplan:
		return replan
	case last.needsRestart() && last.mayRestart:
		return restart
	case last.needsRestart():
		return giveUp
	case last.mayLeaveOut:
		return leaveOut
	}
	return done
}
