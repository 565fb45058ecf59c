package status

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/subprocess"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Run is one run in the output of status.
type Run struct {
	Job       string         `json:"job"`
	Run       runstate.Token `json:"run"`
	Key       string         `json:"key,omitempty"`
	Again     int            `json:"again,omitempty"`
	State     string         `json:"state"`
	Live      bool           `json:"live,omitempty"` // a process reported progress recently
	Code      outcome.Code   `json:"code"`           // contribution to the exit code of --check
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
	Tables    int            `json:"tables,omitempty"` // if the run has many
	Guarantee string         `json:"guarantee,omitempty"`
	Progress  *ui.Progress   `json:"progress,omitempty"` // last report of the latest process
	Reason    string         `json:"reason,omitempty"`   // why the run is aborted or partial
	Error     string         `json:"error,omitempty"`
	Next      string         `json:"next,omitempty"` // suggested command

	LeftFor []string `json:"left_for,omitempty"` // the changed settings because of which a command has left the run

	Workflow *runstate.Workflow `json:"workflow,omitempty"` // if the run is on Temporal

	Link     runstate.Token `json:"link,omitempty"`      // current run of an export that commits per checkpoint
	Position string         `json:"position,omitempty"`  // of an incremental job, once the run has committed
	UpToDate time.Time      `json:"up_to_date,omitzero"` // when a later invocation last found no new data

	Expires  time.Time `json:"expires,omitzero"`            // when a destination may delete the pending files
	TimeLeft *int64    `json:"time_left_seconds,omitempty"` // until then; negative afterwards

	Variables map[string]string `json:"variables,omitempty"`
	ExitCode  outcome.Code      `json:"exit_code,omitempty"`  // of a recorded failure
	Cause     string            `json:"cause,omitempty"`      // of that failure or of an interruption, as in its alert
	FailedKey bool              `json:"failed_key,omitempty"` // the key's last attempt, and no commit of it is known

	Losses []cursorcheck.Loss `json:"losses,omitempty"` // in the state missed_rows
	Log    *logstatus.Status  `json:"log,omitempty"`    // now, in the last run of a change capture job

	started       time.Time      // more precise than Began, if known
	took          *time.Duration // nil if unknown
	owner         string         // the job name that a destination records
	overwrites    bool
	inFuture      bool // it was ended by a clock that was ahead
	generatedName bool // of a recorded failure
	awaitsWorker  bool // its coordinator is gone, and its workflow has no result

	members []string        // the destinations of its tables
	flags   shell.Words     // appended to suggested commands
	choice  string          // takes the place of Next if the operator must choose between commands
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

// States that only a destination reports; see history.Export.
const (
	stateIncomplete = "incomplete"
	stateDeleted    = "deleted"
	stateLost       = "lost"
)

// replacementTime is how long a workflow may lack a coordinator before --check reports it. Replacing one
// takes about two leases.
const replacementTime = 5 * time.Minute

// compare orders runs by start time.
func (s Run) compare(o Run) int {
	return cmp.Or(s.Began.Compare(o.Began), s.started.Compare(o.started))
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
	return fmt.Sprintf("%s in %s lost%s", ui.Plural(rows, "row", "rows"), ui.Plural(int64(len(lost)), "file", "files"),
		ui.ReasonSuffix(state.Resolved[lost[0].ID()].Why))
}

// reasonText returns the first line of the reason, without control characters.
func (s Run) reasonText() string {
	line, _, _ := strings.Cut(s.Reason, "\n")
	return ui.Screen{}.Sanitize(line)
}

// Finished reports whether the run has ended, with any outcome.
func (s Run) Finished() bool { return !s.Ended.IsZero() }

// maxProgressAge is the maximum age of a live process's progress report.
func maxProgressAge(e *pipeline.Engine) time.Duration {
	if _, ok := e.FS.(ui.ObjectStore); ok {
		return 3 * ui.LinePeriod
	}
	return 5 * ui.RefreshPeriod
}

// processExited reports whether the process ran on this host and has exited. It is for display only:
// ownership is decided by the run's lock.
func processExited(p *ui.Progress, e *pipeline.Engine) bool {
	return p.Host == e.Process.Host && subprocess.Exited(p.Process)
}

// isLive reports whether the process that wrote p, which may be nil, is still at work.
func isLive(p *ui.Progress, e *pipeline.Engine) bool {
	if p == nil || p.Left {
		return false
	}
	now := e.Patience.Now()
	return now.Sub(p.At) <= maxProgressAge(e) && !clockskew.InFuture(p.At, now) && !processExited(p, e)
}

func statusOf(r runstore.Entry, e *pipeline.Engine) Run {
	now, id := e.Patience.Now(), exportID(r)
	s := Run{flags: e.Flags, Job: r.Job, Run: id, Began: id.Began(), started: id.Began(), Age: int64(now.Sub(id.Began()).Seconds())}
	s.Progress = ui.ReadProgress(e.FS, r.Dir)
	if r.View != nil && r.View.State.Begun != nil {
		s.fill(r.View.State)
		if id == r.Run {
			s.started = r.View.Records[0].At
		}
		if r.View.State.Ended != nil {
			s.Ended = r.LastRecord()
			s.took = new(s.Ended.Sub(s.started))
		}
	}
	if r.Err != nil {
		s.Error, s.Code = r.Err.Error(), outcome.Incomplete
		s.State, s.Next = stateUnreadable, s.command("resume %s", r.Run)
		if _, ok := errors.AsType[*runstate.DamageError](r.Err); ok {
			s.State, s.Next, s.Code = stateDamaged, s.command("abandon --damaged %s --reason '...'", r.Run), outcome.NeedsIntervention
		}
		if _, ok := errors.AsType[*runstate.NewerError](r.Err); ok {
			s.State, s.Next, s.Code = stateNewer, "", outcome.NeedsIntervention
		}
		return s
	}
	if !s.Finished() {
		s.Next = e.Exporter().Runner.FinishCommand(r.View.State).String()
		s.Live = isLive(s.Progress, e)
		if s.Progress != nil {
			s.Cause = s.Progress.Cause
		}
		if s.setDeadline(r.View.State.Begun, now); !s.Live || s.expired() || s.Progress.Stuck() {
			s.Code = outcome.Incomplete
		}
		if p := s.Progress; p != nil && p.Code == outcome.NeedsIntervention { // a plain resume would fail the same way
			s.Code = p.Code
			if p.Next != "" {
				s.Next = p.Next
				if p.DefaultState && e.Flags != nil {
					s.Next += " " + e.Flags.String()
				}
			}
			if cause.Of(p.Cause) == cause.InDoubt { // the wrong command would lose or repeat a delivery
				s.Next = ""
				s.choice = ui.OneLine(p.Error[strings.LastIndex(p.Error, "\n")+1:])
			}
		} else if !s.Live && s.Workflow != nil && e.Node().SubmissionPending(s.Workflow.Submission) {
			s.awaitWorker(r.LastRecord(), now)
		}

		s.LeftFor = e.LeftFor(r.View.State)
		if s.LeftFor != nil && !s.Live {
			s.Next, s.Code, s.awaitsWorker = "", outcome.Worst(s.Code, outcome.Incomplete), false
			s.choice = fmt.Sprintf("A later command differed from this run (%s). To publish the run, use `%s`; to discard it, use `%s`",
				strings.Join(s.LeftFor, ", "), s.command("resume %s", id), s.command("abandon %s", id))
		}
	}
	return s
}

// awaitWorker marks a run whose coordinator Temporal is expected to replace.
func (s *Run) awaitWorker(active, now time.Time) {
	if s.Progress != nil && s.Progress.At.After(active) {
		active = s.Progress.At
	}
	s.awaitsWorker = true
	recent := now.Sub(active) <= replacementTime && !clockskew.InFuture(active, now)
	if recent && !s.expired() {
		s.Code, s.Next = outcome.Done, ""
	}
}

func (s *Run) fill(state *runstate.State) {
	b := state.Begun
	s.Key, s.Again, s.Guarantee = b.Key, b.Again, b.Guarantee
	s.plan, s.overwrites = b.Plan, len(b.Supersedes) > 0
	var recorded struct{ Identity runstate.JobIdentity }
	if json.Unmarshal(b.Plan, &recorded) == nil {
		s.Variables = recorded.Identity.Variables
	}
	total := state.Totals()
	total.Rows = plan.ReportedRows(b, total.Rows)
	s.Rows, s.Rejected, s.Artifacts = total.Rows, total.Rejected, total.Files
	s.Pending, s.Attempts, s.Workflow = len(state.Outstanding()), len(state.Attempts), state.Workflow()
	s.Reason, s.yielded = failureReason(state), state.Yielded()
	if b.Chain != nil {
		s.Link = b.Run
	}
	if b.Position != nil && state.Decision == runstate.Commit {
		s.Position = b.Position.Describe()
	}
	s.Tables = len(b.Streams)
	for _, sink := range b.Sinks {
		if sink.Rejects {
			s.Rejects = sink.To
		} else if sink.Stream > 0 {
			s.members = append(s.members, sink.To)
		} else {
			s.Sinks = append(s.Sinks, sink.To)
		}
	}
	switch {
	case state.Ended != nil && state.Undone():
		s.State, s.Reason, s.Position, s.Rows, s.Artifacts, s.Pending = string(runstate.Aborted), runstate.WhyUndone, "", 0, 0, 0
		if state.Retracted() {
			s.Reason = string(cause.Retracted)
		}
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

// TableOf returns the table that a subtask reads, or "" unless the run has many.
func TableOf(b *runstate.Begun, subtask int) string {
	if len(b.Streams) == 0 || subtask >= len(b.Splits) {
		return ""
	}
	return b.Streams[b.Splits[subtask].Stream-1].Table
}
