package attempts

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// maxError is the length of a stored error, in bytes.
const maxError = 1000

// Attempt is a failure or, with the code Done, an export that a retry found committed.
type Attempt struct {
	ID        runstate.Token       `json:"id"` // of its run, or else its own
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

	// A stale record has findings, and is neither a failure nor an export. Nor is one with losses.
	Stale    bool               `json:"stale,omitempty"`
	Findings []storedFinding    `json:"findings,omitempty"`
	Losses   []cursorcheck.Loss `json:"losses,omitempty"`

	FailIncomplete bool `json:"fail_incomplete,omitempty"` // as in the plan

	Latest      bool `json:"-"` // nothing with the same variable values has succeeded or failed since
	Uncommitted bool `json:"-"` // it has a key, of which no commit is known
	ownSeries   bool // it is from the series of the job file that was asked about
	unrecorded  bool // only a destination reports it
}

// Request is what a command asked for.
type Request struct {
	Plan  plan.Plan
	Key   string
	Again int

	resumed bool // an earlier command has asked for it
}

// Run calls export and records its results, of which the last is the request's own.
func (l Log) Run(req Request, export func() []outcome.Result) []outcome.Result {
	began := l.Store.Retry.Now()
	results := export()
	l.Requested(req, began, results)
	return results
}

// Requested records the results of a request, of which the last is its own.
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
	}
}

// Resumed records the results of runs that an earlier command began, and returns them.
func (l Log) Resumed(results []outcome.Result) []outcome.Result {
	for i, r := range results {
		if r.Outcome == "" || r.Already || r.State() == nil {
			continue
		}
		if r.Code == outcome.Done && r.Outcome != runstate.Done {
			continue
		}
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

// record only logs its errors, because the command's outcome does not depend on them.
func (l Log) record(req Request, began time.Time, r outcome.Result) {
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
		l.Store.Log.Warn("cannot record this attempt for status", "error", err)
	}
}

// isFailure excludes lost races, and incomplete runs, which their journals report.
func (l Log) isFailure(job string, r outcome.Result) bool {
	races := []error{publish.ErrSlotLost, stage.ErrOvertaken, vfs.ErrFenced}
	lostRace := slices.ContainsFunc(races, func(race error) bool { return errors.Is(r.Err(), race) })
	if r.Code == outcome.Locked || lostRace {
		return false
	}
	isIncompleteRun := r.Run != "" && r.Outcome == "" && l.hasJournal(job, r.Run)
	return !isIncompleteRun
}

func (l Log) hasJournal(job string, run runstate.Token) bool {
	return !errors.Is(l.Store.Entry(job, run).Err, runstate.ErrNoRun)
}

func (l Log) store(req Request, began time.Time, r outcome.Result) (err error) {
	a := describe(req, r)
	a.Began, a.Ended = began.UTC(), l.Store.Retry.Now().UTC()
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
			return d.add(e, a)
		}
		if d.prefix == "" && r.Already && r.Run != "" && !l.hasJournal(a.Job, r.Run) {
			a.Rows = r.Rows
			err = d.addCommitted(a)
		}
		return errors.Join(err, d.add(e, nil))
	})
}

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
	a.Error = redact.Passwords(reasonOf(r))
	if len(a.Error) > maxError {
		a.Error = strings.ToValidUTF8(a.Error[:maxError], "") + "..."
	}
	return a
}

// reasonOf returns what may be stored of a failure. Its first line is complete, since tables show only that.
func reasonOf(r outcome.Result) string {
	cause := outcome.Cause(r.Err())
	if r.Code == outcome.Usage { // such errors quote headers, which may be rows, and replies to queries
		return cmp.Or(cause,
			"invalid job, or one that conflicts with its source, destinations or earlier exports; repeat the command for details")
	}
	text := r.WithoutValues().Error
	if cause != "" && r.Code == outcome.Unavailable && strings.Contains(r.Error, "\n") {
		return cause + "\n" + text
	}
	return text
}
