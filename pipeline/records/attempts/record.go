package attempts

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// maxError is the length in bytes at which a stored error is cut off.
const maxError = 1000

// Attempt is the content of a record. It describes a failure, some findings or, with the code Done,
// an export that a retry found already committed.
type Attempt struct {
	ID        runstate.Token       `json:"id"` // the run's ID, or else one made for this record
	Job       string               `json:"job"`
	Key       string               `json:"key,omitempty"`
	Again     int                  `json:"again,omitempty"`
	Overwrite bool                 `json:"overwrite,omitempty"`
	Identity  runstate.JobIdentity `json:"identity"`
	Templates map[string]string    `json:"templates,omitempty"` // see plan.Plan
	Source    string               `json:"source,omitempty"`    // see sourceOf
	To        []string             `json:"to,omitempty"`
	Began     time.Time            `json:"began"`
	Ended     time.Time            `json:"ended"`
	Rows      int64                `json:"rows,omitempty"`
	Code      outcome.Code         `json:"code"`
	Error     string               `json:"error,omitempty"`
	Cause     string               `json:"cause,omitempty"` // as in alerts

	Pending *pendingKeys `json:"pending,omitempty"` // Key and To are then those of any of its keys

	// Stale marks a record of findings. Such a record is neither a failure nor an export, and the
	// same holds for a record with Losses.
	Stale    bool               `json:"stale,omitempty"`
	Findings []storedFinding    `json:"findings,omitempty"`
	Losses   []cursorcheck.Loss `json:"losses,omitempty"`

	FailIncomplete bool `json:"fail_incomplete,omitempty"` // the job has on_incomplete: fail

	Latest      bool `json:"-"` // nothing with the same variable values has succeeded or failed since
	Uncommitted bool `json:"-"` // the record has a key, which has findings or no known commit
	ownSeries   bool // the record is from the series of the job file that was asked about
	unrecorded  bool // the state lacks the record, as when only a destination reports it
}

// Request is what a command asked for.
type Request struct {
	Plan  plan.Plan
	Key   string
	Again int

	resumed bool // an earlier command began the run
}

// Run calls export and records its results, of which the last is the request's own.
func (l Log) Run(req Request, export func() []outcome.Result) []outcome.Result {
	began := l.Store.Retry.Now()
	results := export()
	l.Requested(req, began, results)
	return results
}

// Requested records the results of a request. The last result is the request's own, and the others
// belong to earlier runs that it resumed. The results are updated in place to show the findings
// that remain open. Nothing is recorded in a state that cannot be locked reliably.
func (l Log) Requested(req Request, began time.Time, results []outcome.Result) {
	if len(results) == 0 || runstate.CheckHome(l.Store.FS, l.Store.Dir) != nil {
		return
	}

	l.Resumed(results[:len(results)-1])

	own := &results[len(results)-1]
	if req.Plan.Name != "" {
		l.keepFindings(req, own)
	}
	if own.LaterKey == "" { // skipping a key neither fails nor resolves a failure
		l.record(req, began, *own)
		return
	}
	skip := func(d *directory) error { return d.strikeKeys(req, []string{req.Key}, false) }
	if err := l.update(req.Plan.Name, skip); err != nil {
		message.Warnf("not_recorded", "cannot record this attempt for status").Log(l.Store.Log, "error", err)
	}
}

// Resumed records the results of runs that an earlier command began, and returns them.
func (l Log) Resumed(results []outcome.Result) []outcome.Result {
	for i, r := range results {
		// Skip the runs that this command has not ended, and those that it aborted without an
		// error.
		if r.Outcome == "" || r.Already || r.State() == nil {
			continue
		}
		if r.Code == outcome.Done && r.Outcome != runstate.Done {
			continue
		}

		// Rebuild the earlier command's request from the journal. A run with an unreadable plan
		// would not have ended.
		b := r.State().Begun
		p, _ := plan.Decode(b.Plan)
		p.Origin = b.Origin
		p.Overwrite = len(b.Supersedes) > 0
		req := Request{Plan: p, Key: b.Key, Again: b.Again, resumed: true}

		l.record(req, r.Run.Began(), r)
		if r.Reviewed || r.Findings != nil {
			l.keepFindings(req, &results[i])
		}
	}
	return results
}

// record stores a result if it is a success, or a failure that monitoring should report. It only
// logs its errors, because the command's outcome does not depend on the records.
func (l Log) record(req Request, began time.Time, r outcome.Result) {
	// A command that has only postponed some tables counts as a success.
	if r.Completed() {
		r.Code = outcome.Done
	}

	if req.Plan.Name == "" {
		return
	}
	if r.Code != outcome.Done && !l.isFailure(req.Plan.Name, r) {
		return
	}

	if err := l.store(req, began, r); err != nil {
		message.Warnf("not_recorded", "cannot record this attempt for status").Log(l.Store.Log, "error", err)
	}
}

// isFailure reports whether an unsuccessful result needs a record. Losing a race to another process
// does not, and neither does an incomplete run, which its journal reports.
func (l Log) isFailure(job string, r outcome.Result) bool {
	races := []error{publish.ErrSlotLost, stage.ErrOvertaken, vfs.ErrFenced}
	lostRace := slices.ContainsFunc(races, func(race error) bool { return errors.Is(r.Err(), race) })
	if r.Code == outcome.Locked || lostRace {
		return false
	}

	isIncompleteRun := r.Run != "" && r.Outcome == "" && l.hasJournal(job, r.Run)
	return !isIncompleteRun
}

// hasJournal reports whether the state has a journal of the run, even an unreadable one.
func (l Log) hasJournal(job string, run runstate.Token) bool {
	return !errors.Is(l.Store.Entry(job, run).Err, runstate.ErrNoRun)
}

// store writes the record of a failure or, for a success, deletes the failures that it resolves.
func (l Log) store(req Request, began time.Time, r outcome.Result) (err error) {
	a := describe(req, r)
	a.Began, a.Ended = began.UTC(), l.Store.Retry.Now().UTC()

	// A failure has the ID of its run only if that run has failed. Otherwise it gets a new ID.
	runFailed := r.Run != "" && r.Outcome != "" && r.Outcome != runstate.Done
	if r.Code != outcome.Done && !runFailed {
		a.ID, err = runstate.NewToken(began, l.Store.Random)
		if err != nil {
			return err
		}
	}

	return l.update(a.Job, func(d *directory) (err error) {
		e := entry{a.Ended.UnixNano(), d.series(req.Plan), digest(req.Key)}
		if r.Code != outcome.Done {
			// The failure's own record takes over from that of a pending key. A key that was only stopped
			// stays pending, so that one command exports it along with the rest.
			wasStopped := r.Cause() == cause.Stopped
			if err := d.add(e, a); err != nil || wasStopped {
				return err
			}
			return d.strikeKeys(req, []string{req.Key}, req.Plan.Overwrite)
		}

		// Monitoring cannot see an export that was committed from another state, so record it. Only
		// the directory without a prefix keeps such records.
		if d.prefix == "" && r.Already && r.Run != "" && !l.hasJournal(a.Job, r.Run) {
			a.Rows = r.Rows
			err = d.addCommitted(a)
		}
		return errors.Join(err, d.add(e, nil), d.strikeKeys(req, []string{req.Key}, !r.Already))
	})
}

// seriesOf returns the digest that groups the records with the same variable values. It is the same
// whether or not the values are already hidden, and for a nil and an empty map.
func seriesOf(variables map[string]string) string {
	hidden := maps.Clone(variables)
	if len(hidden) == 0 {
		hidden = nil
	}
	for name, value := range hidden {
		hidden[name] = plan.HideValue(value)
	}
	return digest(hidden)
}

// describe returns the record for a request and its result, without the times.
func describe(req Request, r outcome.Result) *Attempt {
	p := req.Plan
	a := &Attempt{
		ID:             r.Run,
		Job:            p.Name,
		Key:            req.Key,
		Again:          req.Again,
		Overwrite:      p.Overwrite,
		Templates:      p.Templates,
		Source:         sourceOf(p),
		Code:           r.Code,
		FailIncomplete: p.FailIncomplete,
	}

	if p.Identity != nil {
		a.Identity = *p.Identity
	}
	for _, s := range p.RowSinks() {
		a.To = append(a.To, s.To)
	}

	a.Error = storable(reasonOf(r))
	a.Cause = storable(r.Reason)
	return a
}

// storable strips a text of passwords, and cuts it to maxError bytes.
func storable(text string) string {
	text = redact.Passwords(text)
	if len(text) > maxError {
		return strings.ToValidUTF8(text[:maxError], "") + "..."
	}
	return text
}

// reasonOf returns a description of a failure that may be stored, because it has no values of rows.
// The first line makes sense alone, since tabular output shows only that line.
func reasonOf(r outcome.Result) string {
	// The text of a usage error can quote replies to queries, and headers that may really be rows.
	if r.Code == outcome.Usage {
		return r.Reason
	}

	text := r.WithoutValues().Error
	if r.Code == outcome.Unavailable && strings.Contains(r.Error, "\n") {
		return r.Reason + "\n" + text
	}
	return text
}
