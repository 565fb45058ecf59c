package status

import (
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/runstate"
)

// exportID returns the ID under which status shows a run. A damaged link keeps its own.
func exportID(r runstore.Entry) runstate.Token {
	if r.Err != nil || r.View == nil || r.View.State.Begun == nil {
		return r.Run
	}
	return r.View.State.Begun.Export()
}

// onePerExport reduces each chain to its first incomplete link, or else to the link in the latest
// slot, where a commit takes precedence over an abort.
func onePerExport(entries []runstore.Entry) (exports []runstore.Entry) {
	index := map[runstate.Token]int{}
	for _, r := range entries {
		i, seen := index[exportID(r)]
		if !seen || r.Err != nil || exports[i].Err != nil {
			index[exportID(r)], exports = len(exports), append(exports, r)
			continue
		}
		shown, s := exports[i].View.State, r.View.State
		later := s.Begun.Slot > shown.Begun.Slot || s.Begun.Slot == shown.Begun.Slot && shown.Decision == runstate.Abort
		if shown.Ended != nil && (s.Ended == nil || later) {
			exports[i] = r
		}
	}
	return exports
}

// replacedRuns maps each run that a finished --overwrite has removed to its replacement.
func replacedRuns(entries []runstore.Entry) map[runstate.Token]runstate.Token {
	replaced := map[runstate.Token]runstate.Token{}
	for _, r := range entries {
		if r.Err != nil || r.View.State.Ended == nil || r.View.State.Ended.Outcome != runstate.Done {
			continue
		}
		for _, old := range r.View.State.Begun.Supersedes {
			replaced[old.Run] = exportID(r)
		}
	}
	return replaced
}

// LastSuccess returns the latest success that the run stands for, or zero. It is never in the future.
func (s Run) LastSuccess() time.Time {
	succeeded := s.State == string(runstate.Done) || s.State == stateDeleted || s.yielded
	if succeeded && !s.inFuture && s.Ended.After(s.UpToDate) {
		return s.Ended
	}
	return s.UpToDate
}
