package outcome

import (
	"cmp"
	"errors"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// SinkChanges is what an export applied to one upsert sink.
type SinkChanges struct {
	To string `json:"to"`
	stage.Changes
}

// SinkRemoved is what a replace removed from one table.
type SinkRemoved struct {
	To    string `json:"to"`
	Rows  int64  `json:"rows"`
	Scope string `json:"replace_where,omitempty"`
}

// PlanOf returns a run's journaled plan with the overrides of its last attempt. It has every sink of
// the run, including those of its tables.
func PlanOf(s *runstate.State) (plan.Plan, error) {
	p, err := plan.Decode(s.Begun.Plan)
	if n := len(s.Attempts); n > 0 && s.Attempts[n-1].MaxRejects != nil {
		p.MaxRejects = *s.Attempts[n-1].MaxRejects
	}
	for _, stream := range s.Begun.Streams {
		table, invalid := plan.Decode(stream.Plan)
		p.Sinks, err = append(p.Sinks, table.RowSinks()...), errors.Join(err, invalid)
	}
	return p, err
}

// Result is the outcome of one run.
type Result struct {
	Run      runstate.Token   `json:"run,omitempty"`
	Job      string           `json:"job"`
	Key      string           `json:"key,omitempty"`
	Code     Code             `json:"code"`
	Outcome  runstate.Outcome `json:"outcome,omitempty"` // "" while the run is incomplete
	Already  bool             `json:"already,omitempty"` // it was committed before this command
	Rows     int64            `json:"rows"`
	Bytes    int64            `json:"bytes"`                // of all artifacts
	Rejected int64            `json:"rejected,omitempty"`   // number of rejected records
	Filtered int64            `json:"filtered,omitempty"`   // number of rows that the filter removed
	Rejects  string           `json:"rejects_to,omitempty"` // where they are
	Handles  int              `json:"artifacts"`            // in all sinks
	Pending  int              `json:"pending"`              // handles that are not finished
	Sinks    []string         `json:"sinks,omitempty"`
	Label    string           `json:"guarantee,omitempty"`
	Error    string           `json:"error,omitempty"`
	Next     shell.Words      `json:"next,omitempty"`       // suggested command
	Warnings message.List     `json:"warnings,omitempty"`   // the text of each warning and notice
	UpToDate bool             `json:"up_to_date,omitempty"` // an incremental job found no new data
	Changes  []SinkChanges    `json:"changes,omitempty"`    // at each upsert sink, unless Already
	Removed  []SinkRemoved    `json:"removed,omitempty"`    // at each replaced table, unless Already

	Reason   string `json:"reason,omitempty"`    // the cause of Error without any value of a row
	LaterKey string `json:"later_key,omitempty"` // the key was skipped, because it would have overwritten this one

	Archived int `json:"archived_files,omitempty"` // moved to archive_to

	Manifests []string `json:"manifests,omitempty"` // the path or URL of the one for each destination of files

	Tables  []TableResult `json:"tables,omitempty"`         // if the job has many
	Missing []string      `json:"missing_tables,omitempty"` // that the source had in the job's previous run
	Stale   []StaleTable  `json:"stale_tables,omitempty"`

	Losses []cursorcheck.Loss `json:"losses,omitempty"`    // of a cursor job, until its position is moved
	Held   *cursorcheck.Hold  `json:"held_back,omitempty"` // what it left for a later run
	Log    *logstatus.Status  `json:"log,omitempty"`       // of a change capture job, when the command ended

	// Findings has those that this request has made. Each is also among the warnings, or is the error.
	Findings []health.Finding `json:"-"`
	Reviewed bool             `json:"-"` // they include all that the job's latest commit shows

	state     *runstate.State // nil if there is no run
	err       error           // the cause of Error
	abandoned bool            // state is the last link of a closed chain
}

// Fill copies a run's state into the result.
func (r *Result) Fill(s *runstate.State) {
	b := s.Begun
	r.state = s
	r.Run, r.Job, r.Key, r.Label = b.Export(), b.Job, b.Key, b.Guarantee
	total := s.Totals()
	total.Rows = plan.ReportedRows(b, total.Rows)
	r.Rows, r.Pending, r.Handles, r.Bytes, r.Sinks = total.Rows, len(s.Outstanding()), total.Files, total.Bytes, nil
	for _, sink := range b.OwnSinks() {
		if sink.Rejects {
			r.Rejects = sink.To
			continue
		}
		r.Sinks = append(r.Sinks, sink.To)
	}
	r.Rejected, r.Filtered, r.Tables = total.Rejected, total.Filtered, tablesOf(s)
	if n := s.Nulled(); n > 0 && s.Decision != runstate.Abort {
		r.Warn(message.Warnf("nonfinite_as_null", "%s written as null (option nonfinite)", Count(n, "NaN or infinite value was", "NaN or infinite values were")))
	}
	if s.Ended != nil {
		r.Outcome, r.Pending = s.Ended.Outcome, 0
	}
	if s.Ended != nil && s.Undone() {
		r.Outcome = runstate.Aborted
	}
	r.FillManifests(b)
}

// FillManifests sets Manifests as the result's Outcome requires. b is the first record of its run.
func (r *Result) FillManifests(b *runstate.Begun) {
	r.Manifests = nil
	if r.Outcome == runstate.Done || r.Outcome == runstate.Partial {
		r.Manifests = manifestsOf(b)
	}
}

// Failed records an error in the result.
func (r *Result) Failed(err error) {
	r.Code = Worst(r.Code, CodeOf(err))
	r.Error, r.err = err.Error(), err

	// Only the errors of reading and writing the job's own records arrive without a Failure.
	r.Reason = string(cmp.Or(ReasonOf(err), cause.Records))
	if f, ok := errors.AsType[*Failure](err); ok {
		r.Next = f.Next
	}
}

// Completed reports whether the request has done all that it could, though perhaps without some tables.
func (r Result) Completed() bool { return r.Code == Done || r.Cause() == cause.Postponed }

// WorstOf returns the most severe code among results.
func WorstOf(results []Result) Code {
	worst := Done
	for _, r := range results {
		worst = Worst(worst, r.Code)
	}
	return worst
}

// PublishedRows returns the rows that earlier checkpoints have published, if the export stopped at
// a later one that is not committed.
func (r Result) PublishedRows() (int64, bool) {
	if r.abandoned {
		return r.Rows, true
	}
	if r.state == nil || r.Outcome == runstate.Done || !r.state.Begun.Continues() || r.state.Decision == runstate.Commit {
		return 0, false
	}
	return r.state.Begun.Chain.Rows, true
}

// WritesFiles reports whether all of the run's sinks hold files, as opposed to tables or topics.
func (r Result) WritesFiles() bool {
	if r.state == nil {
		return true
	}
	p, _ := PlanOf(r.state) // an unreadable plan is reported as the run's error
	_, records := p.Records()
	return !records
}

// Replaced returns the number of earlier runs whose output the run has replaced.
func (r Result) Replaced() int {
	if r.state == nil || r.Outcome != runstate.Done {
		return 0
	}
	return len(r.state.Begun.Supersedes)
}

// Blocked reports whether an overdue transaction keeps a cursor job from exporting committed rows.
func (r Result) Blocked() bool { return r.Held != nil && r.Held.Overdue && r.Held.Rows > 0 }

// FailedResult returns the result of a command that failed before it had a run.
func FailedResult(err error) Result { return FailedExport("", "", err) }

// FailedExport is FailedResult for a command that knows its job and key.
func FailedExport(job, key string, err error) Result {
	r := Result{Job: job, Key: key}
	r.Failed(err)
	return r
}

// State returns the run's journal state, or nil if there is no run.
func (r Result) State() *runstate.State { return r.state }

// Err returns the cause of Error. It is nil for a result that another process has stored.
func (r Result) Err() error { return r.err }

// Abandoned reports whether State is the last link of a closed chain.
func (r Result) Abandoned() bool { return r.abandoned }

// SetState sets the values of State and Abandoned, and changes nothing else.
func (r *Result) SetState(s *runstate.State, abandoned bool) { r.state, r.abandoned = s, abandoned }
