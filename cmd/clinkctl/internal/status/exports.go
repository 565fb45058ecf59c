package status

import (
	"log/slog"
	"path"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/atomicfile"
	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// exportID returns the ID under which status shows a run. A damaged link keeps its own.
func exportID(r pipeline.Entry) runstate.Token {
	if r.Err != nil || r.View == nil || r.View.State.Begun == nil {
		return r.Run
	}
	return r.View.State.Begun.Export()
}

// onePerExport reduces each chain to its first incomplete link, or else to the link in the latest
// slot, where a commit takes precedence over an abort.
func onePerExport(entries []pipeline.Entry) (exports []pipeline.Entry) {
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
func replacedRuns(entries []pipeline.Entry) map[runstate.Token]runstate.Token {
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

// upToDateFile, in a job's state directory, holds the time at which an incremental job last found
// no new data. That success leaves no run. Only monitoring reads the file. It has a directory of
// its own, because a change to the job's directory makes the run index stale.
const upToDateFile = ui.MonitoringDir + "/up-to-date"

// NoteUpToDate records the successes among results that left no run. Failures are only logged.
func NoteUpToDate(e *pipeline.Engine, results []pipeline.Result, log *slog.Logger) {
	for _, r := range results {
		if !r.UpToDate || r.Blocked() {
			continue
		}
		name, now := path.Join(e.State, r.Job, upToDateFile), e.Patience.Now().UTC().Format(time.RFC3339Nano)
		var err error
		if store, ok := e.FS.(ui.ObjectStore); ok {
			err = store.Replace(name, []byte(now))
		} else if _, err = vfs.MkdirAll(e.FS, path.Dir(name)); err == nil {
			err = atomicfile.Write(name, now)
		}
		if err != nil {
			log.Warn("cannot record this success for status --max-age", "error", err)
		}
	}
}

// lastUpToDate returns the time in a job's upToDateFile, or zero if it is missing, unreadable or in
// the future.
func lastUpToDate(e *pipeline.Engine, job string) time.Time {
	data, _ := vfs.ReadFile(e.FS, path.Join(e.State, job, upToDateFile))
	at, _ := time.Parse(time.RFC3339Nano, string(data))
	if clockskew.InFuture(at, e.Patience.Now()) {
		return time.Time{}
	}
	return at
}

// LastSuccess returns the latest success that the run stands for, or zero. It is never in the future.
func (s Run) LastSuccess() time.Time {
	succeeded := s.State == string(runstate.Done) || s.State == stateDeleted || s.yielded
	if succeeded && !s.inFuture && s.Ended.After(s.UpToDate) {
		return s.Ended
	}
	return s.UpToDate
}
