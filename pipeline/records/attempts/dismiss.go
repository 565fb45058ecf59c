package attempts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// Abandon calls abandonRun, and then dismisses the failure or accepts the findings with the same
// ID, so that monitoring no longer reports them. Such a record need not have a run, so Abandon also
// succeeds if only the record exists.
func (l Log) Abandon(id runstate.Token, abandonRun func() outcome.Result) outcome.Result {
	// Usage means that there is no such run, or that the run is partial. A record may still have
	// the ID.
	r := abandonRun()
	if r.Code != outcome.Done && r.Code != outcome.Usage {
		return r
	}

	// Unless the result names the job, search all jobs for the ID.
	jobs, err := l.Store.Jobs()
	if r.Job != "" {
		jobs = []string{r.Job}
	}
	for _, job := range jobs {
		var a *Attempt
		err = l.update(job, func(d *directory) error {
			dismissed, err := d.dismiss(id)
			a = cmp.Or(a, dismissed)
			return err
		})
		if err != nil {
			break
		}

		if a != nil {
			message := "dismissed a failed attempt"
			if a.Stale {
				message = "accepted a finding"
			}
			l.Store.Log.Info(message, "job", job, "key", a.Key, "id", id)
			if r.Code != outcome.Done {
				r = outcome.Result{Job: job, Key: a.Key}
			}
			break
		}
	}

	if err != nil {
		r.Failed(err)
	}
	return r
}

// dismiss deletes the failure that has the given ID, or accepts the findings that have it. It
// returns an affected record, or nil if there is none.
func (d *directory) dismiss(id runstate.Token) (dismissed *Attempt, _ error) {
	if a, err := d.dismissPending(id); a != nil || err != nil {
		return a, err
	}

	for _, e := range slices.Backward(d.entries) {
		a, err := d.read(e.name())
		if err != nil {
			return nil, err
		}

		if a == nil {
			continue
		}
		allMissing, _ := a.missingTablesID()
		hasID := a.ID == id || allMissing == id || slices.ContainsFunc(a.Findings, func(s storedFinding) bool { return s.ID == id })
		if !hasID {
			continue
		}

		if !a.Stale { // the record is a failure, and has no findings
			return a, d.remove(e.name())
		}
		if err := d.accept(e, a, id); err != nil {
			return nil, err
		}
		dismissed = a // keep searching, since the findings of several keys can share an ID
	}

	return dismissed, nil
}

// accept marks the findings of record a that have the given ID as accepted. Records are immutable,
// so it writes a new record and deletes the old one, e. It does nothing if all of the record's
// findings are already accepted.
func (d *directory) accept(e entry, a *Attempt, id runstate.Token) error {
	series, isOpen := strings.CutSuffix(e.series, staleSuffix)
	if !isOpen {
		return nil
	}

	a.Findings = a.stored()
	allMissing, _ := a.missingTablesID()
	for i, s := range a.Findings {
		hasID := s.ID == id || (allMissing == id && s.Kind == health.MissingTable)
		if !s.Accepted && hasID && a.isAcceptedByID(s.Finding) {
			a.Findings[i].Accepted = true
		}
	}

	if err := d.addFindings(entry{e.time, series, e.key}, a); err != nil {
		return err
	}
	return d.remove(e.name())
}
