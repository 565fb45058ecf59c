package attempts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// Abandon calls abandonRun and then dismisses the failure or accepts the findings with the same ID, which
// need no run, so that monitoring no longer reports them.
func (l Log) Abandon(id runstate.Token, abandonRun func() outcome.Result) outcome.Result {
	r := abandonRun()
	if r.Code != outcome.Done && r.Code != outcome.Usage {
		return r
	}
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

func (d *directory) dismiss(id runstate.Token) (dismissed *Attempt, _ error) {
	for _, e := range slices.Backward(d.entries) {
		a, err := d.read(e.name())
		if err != nil {
			return nil, err
		}
		if a == nil {
			continue
		}
		hasID := a.ID == id || slices.ContainsFunc(a.Findings, func(s storedFinding) bool { return s.ID == id })
		if !hasID {
			continue
		}
		if !a.Stale {
			return a, d.remove(e.name())
		}
		if err := d.accept(e, a, id); err != nil {
			return nil, err
		}
		dismissed = a // the findings of several keys can share an ID
	}
	return dismissed, nil
}

// accept marks those findings of a record that an ID accepts.
func (d *directory) accept(e entry, a *Attempt, id runstate.Token) error {
	series, isOpen := strings.CutSuffix(e.series, staleSuffix)
	if !isOpen {
		return nil
	}
	a.Findings = a.stored()
	for i, s := range a.Findings {
		if !s.Accepted && s.ID == id && a.isAcceptedByID(s.Finding) {
			a.Findings[i].Accepted = true
		}
	}
	if err := d.addFindings(entry{e.time, series, e.key}, a); err != nil {
		return err
	}
	return d.remove(e.name())
}
