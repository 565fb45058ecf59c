package attempts

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// The findings of one key, or of the job as a whole, are recorded like a failure. They have a series of
// their own, so that they have no effect on which attempt is the latest. Once all are accepted, they move
// to another, which monitoring need not read.
const (
	staleSuffix    = ".stale"
	acceptedSuffix = ".accepted"
	// lossesPrefix starts the records in which released versions kept the losses of a cursor job.
	lossesPrefix = "losses-"
)

// storedFinding is a finding in a record.
type storedFinding struct {
	health.Finding
	ID       runstate.Token `json:"id"`     // that accepts it
	Digest   string         `json:"digest"` // of its subject and evidence
	Accepted bool           `json:"accepted,omitempty"`
}

// review is the update of a job's findings with those of one result.
type review struct {
	Log
	req    Request
	result outcome.Result
	ids    map[string]runstate.Token // of new findings, by their table
	open   []Attempt                 // the records of the result's findings
}

// keepFindings records a result's findings, and deletes those that it shows to be repaired. It removes
// the accepted ones from the result, and adds a warning for the others.
func (l Log) keepFindings(req Request, r *outcome.Result) {
	for i := range r.Findings {
		r.Findings[i].Job = req.Plan.Name
	}
	v := &review{Log: l, req: req, result: *r, ids: map[string]runstate.Token{}}
	if err := v.run(); err != nil { // the command's outcome does not depend on the records
		l.Store.Log.Warn("cannot record the job's findings for status", "error", err)
		v.open = []Attempt{{Stale: true, unrecorded: true}}
		for _, f := range r.Findings {
			v.open[0].Findings = append(v.open[0].Findings, storedFinding{Finding: f})
		}
	}
	r.Findings = slices.DeleteFunc(l.findingsOf(v.open), func(f health.Finding) bool {
		return len(f.Keys) == 0 && !slices.ContainsFunc(v.result.Findings, f.Repeats)
	})
	for _, f := range r.Findings {
		if !f.Kind.IsPrintedAsError() {
			r.Warnings = append(r.Warnings, f.String())
		}
	}
	allAccepted := len(r.Findings) == 0 && len(v.result.Findings) > 0
	refusedForLoss := r.Run == "" && r.Reason == string(cause.LostRows)
	if req.Plan.CatchUp && allAccepted && refusedForLoss {
		*r = outcome.Result{Job: r.Job, Key: r.Key, Already: true}
	}
}

func (v *review) run() error {
	byKey := map[string][]health.Finding{}
	keys := []string{"", v.req.Key}
	for _, f := range v.result.Findings {
		all := f.Keys
		if len(all) == 0 {
			byKey[""] = append(byKey[""], f)
		}
		for _, key := range all {
			f.Keys = []string{key}
			f.Count = 1
			byKey[key] = append(byKey[key], f)
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	return v.update(v.req.Plan.Name, func(d *directory) (err error) {
		for _, key := range keys {
			err = errors.Join(err, v.updateKey(d, key, byKey[key]))
		}
		return errors.Join(err, v.removeLosses(d))
	})
}

// hasRechecked reports whether the result would have a recorded finding again, unless that is repaired.
func (v *review) hasRechecked(f health.Finding) bool {
	r := v.result
	switch {
	case !r.Completed() || r.LaterKey != "":
		return false
	case len(f.Keys) > 0:
		retryWarned := r.Already && len(r.Warnings) > 0
		return f.Keys[0] == v.req.Key && !retryWarned
	case f.File != "":
		return v.req.Plan.Amendment == nil && !v.req.resumed // those do not look at the downloads
	}
	return r.Reviewed
}

// updateKey replaces the record of one key, or of the whole job if key is "".
func (v *review) updateKey(d *directory, key string, found []health.Finding) error {
	series := d.series(v.req.Plan)
	old, at, err := d.findingsAt(series, key)
	if err != nil {
		return err
	}
	if old == nil && len(found) == 0 {
		return nil
	}
	a := v.describeFindings(key, found, cmp.Or(old, &Attempt{}))
	if len(a.Findings) == 0 {
		return d.remove(at.name())
	}
	for i, s := range a.Findings {
		if s.ID == "" && v.ids[s.Table] == "" && err == nil {
			v.ids[s.Table], err = runstate.NewToken(a.Ended, v.Store.Random)
		}
		a.Findings[i].ID = cmp.Or(s.ID, v.ids[s.Table])
	}
	a.ID = a.Findings[0].ID
	if d.prefix == "" && len(found) > 0 {
		v.open = append(v.open, *a)
	}
	if err != nil {
		return err
	}
	if old != nil && a.content() == old.content() {
		return nil
	}
	err = d.addFindings(entry{a.Ended.UnixNano(), series, digest(key)}, a)
	if err == nil && old != nil {
		err = d.remove(at.name())
	}
	return err
}

// addFindings writes a record of findings. The entry's series has no suffix.
func (d *directory) addFindings(e entry, a *Attempt) error {
	suffix := acceptedSuffix
	if open := a.findings(); len(open) > 0 {
		suffix = staleSuffix
		a.Error = health.Of(open...).Headline()
	}
	e.series += suffix
	return d.add(e, a)
}

// describeFindings returns a record with the new findings, and the old ones that may still hold.
// It has no ID yet.
func (v *review) describeFindings(key string, found []health.Finding, old *Attempt) *Attempt {
	req := Request{Plan: v.req.Plan, Key: key}
	if key != "" {
		req.Plan = req.Plan.ForKey(key)
	}
	a := describe(req, outcome.Result{Code: outcome.NeedsIntervention})
	now := v.Store.Retry.Now().UTC()
	a.Stale = true
	a.Began, a.Ended = now, now
	a.Losses = old.Losses
	if key == "" && v.hasRechecked(health.Finding{}) {
		a.Losses = v.result.Losses
	}
	earlier := old.stored()
	for _, f := range found {
		s := storedFinding{Finding: f, Digest: digest([]any{f.Kind, f.Subject(), f.Evidence})}
		if i := slices.IndexFunc(earlier, func(o storedFinding) bool { return o.Digest == s.Digest }); i >= 0 {
			s.ID, s.Accepted = earlier[i].ID, earlier[i].Accepted
		}
		a.Findings = append(a.Findings, s)
	}
	for _, s := range earlier {
		isUpdated := func(f health.Finding) bool { return f.Kind == s.Kind && f.Subject() == s.Subject() }
		if !v.hasRechecked(s.Finding) && !slices.ContainsFunc(found, isUpdated) {
			a.Findings = append(a.Findings, s)
		}
	}
	return a
}

// content identifies what a record of findings says.
func (a *Attempt) content() string {
	return digest([]any{a.Findings, a.Losses, a.FailIncomplete})
}

// findingsAt returns the latest record of a key's findings, accepted or not, or nil.
func (d *directory) findingsAt(series, key string) (*Attempt, entry, error) {
	name := digest(key)
	for _, e := range slices.Backward(d.entries) {
		hasFindings := e.series == series+staleSuffix || e.series == series+acceptedSuffix
		if e.key != name || !hasFindings {
			continue
		}
		if a, err := d.read(e.name()); a != nil || err != nil {
			return a, e, err
		}
	}
	return nil, entry{}, nil
}

// removeLosses deletes the records of released versions once the result has taken their place.
func (v *review) removeLosses(d *directory) (err error) {
	for _, name := range d.losses {
		if strings.HasPrefix(name, lossesPrefix+d.series(v.req.Plan)+"-") && v.hasRechecked(health.Finding{}) {
			err = errors.Join(err, d.remove(name))
		}
	}
	return err
}
