package attempts

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// A finding says that exported data is missing or stale. The findings of one key, or of the job as
// a whole, are stored in one record, like a failure. The series in the record's name has
// staleSuffix, so that the record has no effect on which attempt is the latest. Once a user has
// accepted all of its findings, the record moves to the series with acceptedSuffix, which
// monitoring need not read.
const (
	staleSuffix    = ".stale"
	acceptedSuffix = ".accepted"
	// lossesPrefix starts the records in which released versions kept the losses of a cursor job.
	lossesPrefix = "losses-"
)

// storedFinding is a finding in a record.
type storedFinding struct {
	health.Finding
	ID       runstate.Token `json:"id"`     // the ID to pass to `clinkctl abandon`
	Digest   string         `json:"digest"` // the digest of its kind, subject and evidence
	Accepted bool           `json:"accepted,omitempty"`
}

// review updates the recorded findings of a job with the findings of one result.
type review struct {
	Log
	req    Request
	result outcome.Result
	ids    map[string]runstate.Token // the IDs given to new findings, by table
	open   []Attempt                 // the records of the result's findings
}

// keepFindings records a result's findings, and deletes those that it shows to be repaired. It removes
// the accepted ones from the result, and adds a warning for the others.
func (l Log) keepFindings(req Request, r *outcome.Result) {
	for i := range r.Findings {
		r.Findings[i].Job = req.Plan.Name
	}

	// Unfinished copies are not recorded, because the job's latest commit always has them.
	isCopy := func(f health.Finding) bool { return f.Kind == health.UnfinishedCopy }
	copies := slices.DeleteFunc(slices.Clone(r.Findings), func(f health.Finding) bool { return !isCopy(f) })
	r.Findings = slices.DeleteFunc(r.Findings, isCopy)

	v := &review{Log: l, req: req, result: *r, ids: map[string]runstate.Token{}}

	// The command's outcome does not depend on the records. If they cannot be written, report all
	// of the result's findings, without IDs to accept them by.
	if err := v.run(); err != nil {
		message.Warnf("not_recorded", "cannot record the job's findings for status").Log(l.Store.Log, "error", err)
		v.open = []Attempt{{Stale: true, unrecorded: true}}
		for _, f := range r.Findings {
			v.open[0].Findings = append(v.open[0].Findings, storedFinding{Finding: f})
		}
	}

	// Take the open findings from the records, except for findings about the whole job that only an
	// earlier command has made.
	r.Findings = slices.DeleteFunc(l.findingsOf(v.open), func(f health.Finding) bool {
		return len(f.Keys) == 0 && !slices.ContainsFunc(v.result.Findings, f.Repeats)
	})
	r.Findings = append(r.Findings, copies...)

	for _, f := range r.Findings {
		if !f.Kind.IsPrintedAsError() {
			r.Warn(f.Message())
		}
	}

	// A key whose lost rows were accepted counts as already exported. Otherwise a schedule that
	// catches up on a range of keys would repeat the failure until the key leaves the range.
	allAccepted := len(r.Findings) == 0 && len(v.result.Findings) > 0
	refusedForLoss := r.Run == "" && r.Cause() == cause.LostRows
	if req.Plan.CatchUp && allAccepted && refusedForLoss {
		*r = outcome.Result{Job: r.Job, Key: r.Key, Already: true}
	}
}

// run groups the result's findings by key, and updates the record of each key. A finding about
// several keys is split into one per key.
func (v *review) run() error {
	// The records of the whole job (key "") and of the request's key are updated even without
	// findings, since the result may show that their findings are repaired.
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

// hasRechecked reports whether the command has checked the subject of a recorded finding. If so,
// and the result lacks the finding, it is repaired. The zero Finding stands for the findings that
// the job's latest commit shows.
func (v *review) hasRechecked(f health.Finding) bool {
	r := v.result
	switch {
	case !r.Completed() || r.LaterKey != "":
		return false
	case f.Kind == health.MissingTable: // only the latest commit lists the keys that lack a table
		return r.Reviewed
	case len(f.Keys) > 0:
		// A retry that warns of something else may not have been able to check.
		retryWarned := r.Already && len(r.Warnings) > 0
		return f.Keys[0] == v.req.Key && !retryWarned
	case f.File != "":
		// Amending a position and resuming a run do not look at the downloaded files.
		return v.req.Plan.Amendment == nil && !v.req.resumed
	}
	return r.Reviewed
}

// updateKey brings the record of one key up to date with the findings that the result has for it.
// The key "" stands for the whole job. The record is deleted if no finding remains.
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

	// Give the new findings an ID. All new findings of one table share it.
	for i, s := range a.Findings {
		if s.ID == "" && v.ids[s.Table] == "" && err == nil {
			v.ids[s.Table], err = runstate.NewToken(a.Ended, v.Store.Random)
		}
		a.Findings[i].ID = cmp.Or(s.ID, v.ids[s.Table])
	}
	a.ID = a.Findings[0].ID

	// Each record is kept in two directories. Report only the one without a prefix.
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

// addFindings writes a record of findings. e.series must have no suffix: addFindings appends the
// one that says whether any finding is still open.
func (d *directory) addFindings(e entry, a *Attempt) error {
	suffix := acceptedSuffix
	if open := a.findings(); len(open) > 0 {
		suffix = staleSuffix
		a.Error = health.Of(open...).Headline()
	}
	e.series += suffix
	return d.add(e, a)
}

// describeFindings returns a record with the findings in found, and with the findings of the old
// record that may still hold. The record and its new findings have no IDs yet.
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

	// A finding that is made again with the same evidence keeps its ID, and stays accepted if it
	// was.
	earlier := old.stored()
	for _, f := range found {
		s := storedFinding{Finding: f, Digest: digest([]any{f.Kind, f.Subject(), f.Evidence})}
		if i := slices.IndexFunc(earlier, func(o storedFinding) bool { return o.Digest == s.Digest }); i >= 0 {
			s.ID, s.Accepted = earlier[i].ID, earlier[i].Accepted
		}
		a.Findings = append(a.Findings, s)
	}

	// Keep the earlier findings that the command has neither checked nor replaced.
	for _, s := range earlier {
		isUpdated := func(f health.Finding) bool { return f.Kind == s.Kind && f.Subject() == s.Subject() }
		if !v.hasRechecked(s.Finding) && !slices.ContainsFunc(found, isUpdated) {
			a.Findings = append(a.Findings, s)
		}
	}

	return a
}

// content returns a digest of a record of findings without its times, so that an unchanged record
// need not be written again.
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

// removeLosses deletes the job's records with lossesPrefix, once a result that has checked the
// losses has taken their place.
func (v *review) removeLosses(d *directory) (err error) {
	for _, name := range d.losses {
		if strings.HasPrefix(name, lossesPrefix+d.series(v.req.Plan)+"-") && v.hasRechecked(health.Finding{}) {
			err = errors.Join(err, d.remove(name))
		}
	}
	return err
}
