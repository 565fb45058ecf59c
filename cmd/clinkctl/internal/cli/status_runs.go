package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
)

// runStatus is one run in the output of status.
type runStatus struct {
	Job       string         `json:"job"`
	Run       runstate.Token `json:"run"`
	Key       string         `json:"key,omitempty"`
	Again     int            `json:"again,omitempty"`
	State     string         `json:"state"`
	Live      bool           `json:"live,omitempty"` // a process reported progress recently
	Code      pipeline.Code  `json:"code"`           // contribution to the exit code of --check
	Rows      int64          `json:"rows"`
	Rejected  int64          `json:"rejected,omitempty"`   // rejected rows
	Rejects   string         `json:"rejects_to,omitempty"` // their location
	Artifacts int            `json:"artifacts"`
	Pending   int            `json:"pending"` // files not yet published or discarded
	Attempts  int            `json:"attempts"`
	Began     time.Time      `json:"began"`
	Ended     time.Time      `json:"ended,omitzero"`
	Age       int64          `json:"age_seconds"`
	Sinks     []string       `json:"sinks,omitempty"`
	Guarantee string         `json:"guarantee,omitempty"`
	Progress  *progressFile  `json:"progress,omitempty"` // last report of the latest process
	Reason    string         `json:"reason,omitempty"`   // why the run is aborted or partial
	Error     string         `json:"error,omitempty"`
	Next      string         `json:"next,omitempty"` // suggested command

	Workflow *runstate.Workflow `json:"workflow,omitempty"` // if the run is on Temporal

	Link     runstate.Token `json:"link,omitempty"`      // current run of an export that commits per checkpoint
	Position string         `json:"position,omitempty"`  // of an incremental job, once the run has committed
	UpToDate time.Time      `json:"up_to_date,omitzero"` // when a later invocation last found no new data

	Expires  time.Time `json:"expires,omitzero"`            // when a destination may delete the pending files
	TimeLeft *int64    `json:"time_left_seconds,omitempty"` // until then; negative afterwards

	flags   string          // appended to suggested commands
	plan    json.RawMessage // as journaled
	yielded bool            // aborted only because another run committed its slot
}

// States of incomplete runs.
const (
	stateReading    = "reading"  // part of the source is not staged yet
	statePrepared   = "prepared" // fully staged, no commit decision yet
	stateDecided    = "decided"  // committing
	stateAborting   = "aborting"
	stateDamaged    = "damaged"
	stateNewer      = "newer" // written by a newer version
	stateUnreadable = "unreadable"
)

// stateReplaced is the state of a finished run whose files --overwrite has deleted.
const stateReplaced = "replaced"

// statuses returns the requested runs. For --check it leaves unknown names to the caller.
func (a *app) statuses(groups []runGroup, v statusFlags) ([]runStatus, error) {
	runs := []runStatus{}
	for _, g := range groups {
		e := a.engine(g.session.state)
		jobs, err := e.Jobs()
		if err != nil {
			return nil, err
		}
		found := map[string]bool{}
		namesRun := slices.ContainsFunc(g.names, func(name string) bool {
			_, err := runstate.ParseToken(name)
			return err == nil
		})
		read := e.Runs
		if v.health && !namesRun {
			read = e.RecentRuns
		}
		for _, job := range jobs {
			if len(g.names) > 0 && !namesRun && !slices.Contains(g.names, job) {
				continue
			}
			entries, err := read(job)
			if err != nil {
				return nil, err
			}
			shown := a.statusesOf(g, e, job, entries, v.all || v.check, found)
			runs = append(runs, shown...)
		}
		for _, name := range g.names {
			if !found[name] && !g.optional[name] && !v.check {
				return nil, usageErrorf("no job or run %q in %s", name, g.session.state.name)
			}
		}
	}
	return runs, nil
}

// statusesOf returns a job's requested runs: all incomplete ones and the most recent finished
// ones.
func (a *app) statusesOf(g runGroup, e *pipeline.Engine, job string, entries []pipeline.Entry, all bool, found map[string]bool) []runStatus {
	found[job] = true
	var runs []runStatus
	requested := map[runstate.Token]bool{} // by the ID of the export or of any link
	for _, r := range entries {
		for _, id := range []runstate.Token{r.Run, exportID(r)} {
			if slices.Contains(g.names, string(id)) {
				found[string(id)], requested[exportID(r)] = true, true
			}
		}
	}
	replaced := replacedRuns(entries)
	entries = onePerExport(entries)
	ended, failed := 0, latestFailure(entries)
	for i, r := range slices.Backward(entries) {
		named := requested[exportID(r)]
		if len(g.names) > 0 && !named && !slices.Contains(g.names, job) {
			continue
		}
		s := statusOf(r, e)
		if i == len(entries)-1 && s.ended() && r.View.State.Begun.Position != nil {
			if at := lastUpToDate(e, job); at.After(s.Ended) {
				s.UpToDate = at
			}
		}
		if by := cmp.Or(replaced[s.Run], replaced[r.Run]); by != "" && s.ended() {
			s.State, s.Reason = stateReplaced, "replaced by run "+string(by)
		} else if r.Run == failed && (s.UpToDate.IsZero() || s.State == string(runstate.Partial)) {
			s.Code = pipeline.Unavailable
			if s.State == string(runstate.Partial) {
				s.Code = pipeline.NeedsIntervention
			}
		}
		if s.ended() {
			ended++
		}
		if ended <= recentRuns || all || named || !s.ended() {
			runs = append(runs, s)
		}
	}
	slices.Reverse(runs)
	return runs
}

// latestFailure returns the job's latest run if it is aborted or partial, or "". An abort does not
// count if another run committed the same key or slot, as happens when two hosts race for it.
func latestFailure(entries []pipeline.Entry) runstate.Token {
	entries = slices.DeleteFunc(slices.Clone(entries), func(r pipeline.Entry) bool {
		return r.Err != nil || r.View == nil || r.View.State.Begun == nil
	})
	if len(entries) == 0 {
		return ""
	}
	latest := slices.MaxFunc(entries, func(a, b pipeline.Entry) int {
		// A run ID has the start time in whole seconds only.
		return cmp.Or(a.Run.Began().Compare(b.Run.Began()), a.View.Records[0].At.Compare(b.View.Records[0].At))
	}).View.State
	endedAs := func(s *runstate.State, outcome runstate.Outcome) bool {
		return s.Ended != nil && s.Ended.Outcome == outcome
	}
	keyCommitted := latest.Begun.Key != "" && len(latest.Begun.Supersedes) == 0 && slices.ContainsFunc(entries, func(r pipeline.Entry) bool {
		s := r.View.State
		return endedAs(s, runstate.Done) && s.Begun.Key == latest.Begun.Key && s.Begun.Again == latest.Begun.Again
	})
	if endedAs(latest, runstate.Partial) || endedAs(latest, runstate.Aborted) && !keyCommitted && !latest.Yielded() {
		return latest.Begun.Run
	}
	return ""
}

// failureReason explains why a run is aborted or has lost files, or returns "".
func failureReason(state *runstate.State) string {
	if state.Decision == runstate.Abort {
		return state.Why
	}
	lost := state.Lost()
	if len(lost) == 0 {
		return ""
	}
	var rows int64
	for _, h := range lost {
		rows += h.Rows
	}
	return fmt.Sprintf("%s in %s lost%s", plural(rows, "row", "rows"), plural(int64(len(lost)), "file", "files"),
		reasonSuffix(state.Resolved[lost[0].ID()].Why))
}

// reasonText returns the first line of the reason, without control characters.
func (s runStatus) reasonText() string {
	line, _, _ := strings.Cut(s.Reason, "\n")
	return screen{}.sanitize(line)
}

func (s runStatus) ended() bool { return !s.Ended.IsZero() }

// maxProgressAge is the maximum age of a live process's progress report.
func maxProgressAge(e *pipeline.Engine) time.Duration {
	if _, ok := e.FS.(replacer); ok {
		return 3 * linePeriod
	}
	return 5 * watchPeriod
}

// processExited reports whether the process ran on this host and has exited. It is for display only:
// ownership is decided by the run's lock.
func processExited(p *progressFile) bool {
	if p.Host != hostname() {
		return false
	}
	process, err := os.FindProcess(p.Process)
	return err == nil && errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// live reports whether the process that wrote p, which may be nil, is still at work.
func (p *progressFile) live(e *pipeline.Engine) bool {
	return p != nil && !p.Left && e.Patience.Now().Sub(p.At) <= maxProgressAge(e) && !processExited(p)
}

func statusOf(r pipeline.Entry, e *pipeline.Engine) runStatus {
	now, id := e.Patience.Now(), exportID(r)
	s := runStatus{flags: e.Flags, Job: r.Job, Run: id, Began: id.Began(), Age: int64(now.Sub(id.Began()).Seconds())}
	s.Progress = readProgress(e.FS, r.Dir)
	if r.View != nil && r.View.State.Begun != nil {
		s.fill(r.View.State)
		if r.View.State.Ended != nil {
			s.Ended = r.View.Records[len(r.View.Records)-1].At
		}
	}
	if r.Err != nil {
		s.Error, s.Code = r.Err.Error(), pipeline.Incomplete
		s.State, s.Next = stateUnreadable, "clinkctl resume "+string(r.Run)+e.Flags
		if _, ok := errors.AsType[*runstate.DamageError](r.Err); ok {
			s.State, s.Next, s.Code = stateDamaged, "clinkctl abandon --damaged "+string(r.Run)+" --reason '...'"+e.Flags, pipeline.NeedsIntervention
		}
		if _, ok := errors.AsType[*runstate.NewerError](r.Err); ok {
			s.State, s.Next, s.Code = stateNewer, "", pipeline.NeedsIntervention
		}
		return s
	}
	if !s.ended() {
		s.Next = "clinkctl resume " + string(id) + e.Flags
		s.Live = s.Progress.live(e)
		if s.setDeadline(r.View.State.Begun, now); !s.Live || s.expired() || s.Progress.stuck() {
			s.Code = pipeline.Incomplete
		}
		if p := s.Progress; p != nil && p.Code == pipeline.NeedsIntervention { // a plain resume would fail the same way
			s.Code = p.Code
			if p.Next != "" {
				s.Next = p.Next
				if !strings.Contains(p.Next, " --state ") {
					s.Next += e.Flags
				}
			}
		}
	}
	return s
}

func (s *runStatus) fill(state *runstate.State) {
	b := state.Begun
	s.Key, s.Again, s.Guarantee = b.Key, b.Again, b.Guarantee
	s.plan = b.Plan
	total := state.Totals()
	s.Rows, s.Rejected, s.Artifacts = total.Rows, total.Rejected, total.Files
	s.Pending, s.Attempts, s.Workflow = len(state.Outstanding()), len(state.Attempts), state.Workflow()
	s.Reason, s.yielded = failureReason(state), state.Yielded()
	if b.Chain != nil {
		s.Link = b.Run
	}
	if b.Position != nil && state.Decision == runstate.Commit {
		s.Position = b.Position.Describe()
	}
	for _, sink := range b.Sinks {
		if sink.Rejects {
			s.Rejects = sink.To
		} else {
			s.Sinks = append(s.Sinks, sink.To)
		}
	}
	switch {
	case state.Ended != nil:
		s.State, s.Pending = string(state.Ended.Outcome), 0
		if state.Ended.Outcome == runstate.Aborted && b.Continues() && !s.yielded {
			s.State = string(runstate.Partial)
		} else if state.Ended.Outcome == runstate.Aborted { // the staged files were deleted
			s.Rows, s.Artifacts = 0, 0
		}
	case state.Decision == runstate.Commit:
		s.State = stateDecided
	case state.Decision == runstate.Abort:
		s.State = stateAborting
	case len(state.Open()) == 0:
		s.State = statePrepared
	default:
		s.State = stateReading
	}
}
