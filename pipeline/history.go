package pipeline

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/internal/runindex"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// keptSequences limits the incremental sequences whose latest commit stays in the working set. The
// others find their slot without a hint.
const keptSequences = 8

func (e *Engine) index(job string) runindex.Index {
	return runindex.Index{FS: e.FS, Dir: path.Join(e.State, job), Width: publish.Width(e.FS)}
}

// RecentRuns returns the runs that determine a job's health, oldest first, at a cost independent
// of its history. They include every incomplete run, the latest run, the commits of its key if it
// was aborted, and the latest success or else the first run.
func (e *Engine) RecentRuns(job string) ([]Entry, error) {
	runs, err := e.workingSet(job)
	for _, r := range slices.Backward(runs) {
		if r.Err != nil {
			continue
		}
		if s := r.View.State; s.Decision == runstate.Abort && s.Begun.Key != "" {
			return e.workingSet(job, exportName(s.Begun.Key, ""))
		}
		break
	}
	return runs, err
}

// runsFor returns the working set and the ended runs that could satisfy a request.
func (e *Engine) runsFor(req request) ([]Entry, error) {
	return e.workingSet(req.plan.Name, req.sequence().indexed...)
}

// exportName is the name under which a run is indexed.
func exportName(key, fingerprint string) string {
	if key != "" {
		return "key " + key
	}
	return "source " + fingerprint
}

// workingSet returns at least a job's incomplete runs, the latest run in each of the roles, and the
// committed runs of the named exports, oldest first.
func (e *Engine) workingSet(job string, exports ...string) ([]Entry, error) {
	if e.FS == nil { // see Verify
		return nil, nil
	}
	names, partial, err := e.index(job).Names()
	for _, export := range exports {
		if err == nil && partial {
			names, err = e.index(job).With(names, export)
		}
	}
	if err != nil {
		return nil, err
	}
	return e.entries(job, names), nil
}

// namesWithAsides returns names in a job's directory, including those of all quarantined runs.
func (e *Engine) namesWithAsides(job string) ([]string, error) {
	names, partial, err := e.index(job).Names()
	if err != nil || !partial || e.sharedState() {
		return names, err
	}
	for _, name := range names { // a coarse modification time can hide a rename from the index
		if _, err := e.FS.Stat(path.Join(e.State, job, asidePrefix+name)); err == nil {
			names = append(names, asidePrefix+name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return names, nil
}

// register adds a run to the working set. It must be called after the run's directory is created
// and before its journal is. stamp is the index's Stamp from before both.
func (e *Engine) register(job string, run runstate.Token, stamp string) error {
	err := e.index(job).Add(run, stamp, func(names []string) ([]string, error) { return e.prune(job, names) })
	if err != nil {
		return fmt.Errorf("update the run index of job %s: %w", job, err)
	}
	return nil
}

// prune indexes the ended runs that the working set no longer needs and returns the other names.
// A run without a journal stays, because its process may be about to write one.
func (e *Engine) prune(job string, names []string) ([]string, error) {
	ended := slices.DeleteFunc(e.entries(job, names), Entry.open)
	needed := e.neededRuns(ended)
	exports, dropped := map[runstate.Token]string{}, map[string]bool{}
	for _, r := range ended {
		// A process that died before syncing its last record leaves a run that a power loss reopens.
		if needed[r.Run] || !e.sharedState() && runstate.SyncJournal(e.FS, r.Dir) != nil {
			continue
		}
		dropped[string(r.Run)] = true
		if s := r.View.State; s.Ended.Outcome != runstate.Aborted {
			exports[r.Run] = exportName(s.Begun.Key, s.Begun.Fingerprint)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return dropped[name] }), e.index(job).Record(exports)
}

// neededRuns selects the ended runs that stay in the working set.
func (e *Engine) neededRuns(ended []Entry) map[runstate.Token]bool {
	if len(ended) == 0 {
		return nil
	}
	needed, filled, sequences := map[runstate.Token]bool{}, map[string]bool{}, map[string]bool{}
	success, successAt := ended[0].Run, time.Time{} // without a success, age counts from the first run
	for _, r := range slices.Backward(ended) {
		s := r.View.State
		for _, role := range e.roles(s) {
			if !filled[role] {
				filled[role], needed[r.Run] = true, true
			}
		}
		if b := s.Begun; b.Position != nil && s.Decision == runstate.Commit && !sequences[b.Sequence] && len(sequences) < keptSequences {
			sequences[b.Sequence], needed[r.Run] = true, true
		}
		if at := r.View.Records[len(r.View.Records)-1].At; (s.Ended.Outcome == runstate.Done && s.Final() || s.Yielded()) && at.After(successAt) {
			success, successAt = r.Run, at
		}
	}
	needed[success] = true
	return needed
}

// roles names the searches for "the latest run that ..." which an ended run can answer.
func (e *Engine) roles(s *runstate.State) []string {
	roles := []string{"ended"}
	if s.Decision != runstate.Commit {
		return roles
	}
	if s.Totals().Rows > 0 {
		roles = append(roles, "exported rows") // for warnOverlap
	}
	return append(roles, e.schemaRole(s))
}
