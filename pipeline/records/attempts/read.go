package attempts

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Query selects a job's attempts.
type Query struct {
	Job        string
	Plan       *plan.Plan       // if set, omit the attempts of other jobs with that name
	OnlyLatest bool             // omit the failures that are not Latest, and the cost of reading them
	Exports    []history.Export // what the destinations have, if they were asked
	Runs       []runstore.Entry // the recent runs in the state, if they were read
	Running    bool             // Plan is that of a running command, so only its variable values have findings
}

// noIdentity stands in for the identity of a plan that has none. It has no variables.
var noIdentity = &runstate.JobIdentity{}

// Read returns a job's recorded attempts, without the failures that a commit has resolved.
func (l Log) Read(q Query) ([]Attempt, error) {
	ofName, ofJobs, err := l.list(q.Job)
	if err != nil {
		return nil, err
	}

	found, err := ofName.all(q.OnlyLatest)
	if err == nil && q.Plan != nil {
		var own []Attempt
		own, err = ofJobs.all(q.OnlyLatest)
		found = ofJobFile(*q.Plan, found, own)
	}

	if err == nil && slices.ContainsFunc(found, Attempt.failed) {
		found, err = l.unresolved(q, found)
	}

	// Add the keys that the destinations have lost, unless later keys make them unnecessary.
	if lost := ofName.lostExports(q); len(lost) > 0 && !history.CatchesUp(l.currentPlan(q, lost)) {
		found = append(found, lost...)
	}

	interrupted, unreadable := l.interruptedKeys(ofName, q)
	return append(found, interrupted...), errors.Join(err, unreadable)
}

// failed reports whether the record is a failure or has the findings of a key. These are the
// records that a later commit can make obsolete.
func (a Attempt) failed() bool { return a.Code != outcome.Done && (a.Key != "" || !a.Stale) }

// all reads the failures, the newest export that a retry has found, and the losses.
func (d *directory) all(onlyLatest bool) ([]Attempt, error) {
	found, err := d.failures(onlyLatest)
	if n := len(d.committed); err == nil && n > 0 {
		var a *Attempt
		if a, err = d.read(d.committed[n-1]); a != nil {
			found = append(found, *a)
		}
	}
	if err != nil {
		return found, err
	}

	return d.appendLosses(found)
}

// failures reads the last failure, or record of findings, of each series and key, oldest first. A
// series is one set of variable values. With onlyLatest, it reads only the last record of each
// series.
func (d *directory) failures(onlyLatest bool) (found []Attempt, err error) {
	latest := d.latest()
	seen := map[entry]bool{}
	keyless := digest("")

	read := make([]*Attempt, len(d.entries))
	var reading errgroup.Group
	reading.SetLimit(publish.Width(d.fsys))
	for i, e := range slices.Backward(d.entries) {
		// A success has no content. Accepted findings are read only for the job as a whole.
		id := entry{series: e.series, key: e.key}
		isAcceptedKey := strings.HasSuffix(e.series, acceptedSuffix) && e.key != keyless
		if e.key == succeeded || isAcceptedKey || seen[id] {
			continue
		}
		isLatest := latest[e.series] == e
		if onlyLatest && !isLatest {
			continue
		}
		seen[id] = true

		reading.Go(func() (err error) {
			read[i], err = d.read(e.name())
			if read[i] != nil {
				read[i].Latest = isLatest && !read[i].Stale
				read[i].Uncommitted = read[i].Key != ""
			}
			return err
		})
	}

	err = reading.Wait()
	for _, a := range read {
		if a != nil {
			found = append(found, *a)
		}
	}
	return found, err
}

// unresolved drops the failures that a commit has resolved, and corrects Latest and Uncommitted in
// the remaining records. A commit normally deletes such records itself, but the commits of released
// versions, of other states and of commands other than run and resume do not.
func (l Log) unresolved(q Query, found []Attempt) (remaining []Attempt, _ error) {
	var keys []string
	for _, a := range found {
		if a.Key != "" {
			keys = append(keys, a.Key)
		}
	}
	commits, err := l.commitsFor(q, keys)
	if err != nil {
		return nil, err
	}

	for _, a := range found {
		// An incremental job's own series of records depends on its source, and a later run of that
		// source in this state would have deleted the record. So a commit that seems to resolve the
		// record but has a journal here has read another source, and does not count.
		commits := commits
		if a.ownSeries && a.Source != "" {
			commits = slices.DeleteFunc(slices.Clone(commits), func(c commit) bool {
				return a.resolvedBy(c) && l.hasJournal(a.Job, c.Run)
			})
		}
		if a.failed() && slices.ContainsFunc(commits, a.resolvedBy) {
			continue
		}

		for _, c := range commits {
			succeededLater := c.complete && c.ended.After(a.Ended) && c.journaled
			if a.Latest && succeededLater && a.sameValues(c) {
				a.Latest = false
			}
			if a.Uncommitted && c.Key == a.Key && a.sameValues(c) {
				a.Uncommitted = false
			}
		}

		// A key with findings counts as uncommitted even though it has a commit.
		if a.Stale {
			a.Uncommitted = a.Key != ""
		}
		remaining = append(remaining, a)
	}

	return remaining, nil
}

// commitsFor returns the known commits of a query's job, including those of keys.
func (l Log) commitsFor(q Query, keys []string) ([]commit, error) {
	var names []string
	for _, key := range keys {
		names = append(names, runstore.ExportName(key, ""))
	}
	runs, err := l.Store.WorkingSet(q.Job, names...)
	if err != nil {
		return nil, err
	}
	if q.Plan != nil {
		runs = slices.DeleteFunc(runs, func(r runstore.Entry) bool { return !q.Plan.MayHaveRun(r.Begun()) })
	}

	// A commit with a time in the future is not known to follow any failure, so forget its time.
	commits := commitsOf(runs, q.Exports)
	now := l.Store.Retry.Now()
	for i, c := range commits {
		if clockskew.InFuture(c.ended, now) {
			commits[i].ended = time.Time{}
		}
	}

	return commits, nil
}

// commit is an export that a journal or a destination records.
type commit struct {
	ownership.Export
	again     int
	ended     time.Time
	complete  bool // the whole export has been published
	journaled bool // the commit was read from a journal, not from a destination
}

// commitsOf returns the committed runs of the state, followed by the exports that the destinations
// report. An export that both know appears twice.
func commitsOf(runs []runstore.Entry, exports []history.Export) (commits []commit) {
	for _, r := range runs {
		s := r.View
		if r.Err != nil || s.State.Decision != runstate.Commit || s.State.Undone() {
			continue
		}
		commits = append(commits, commit{
			Export:    ownership.Recorded(r.Begun()),
			again:     r.Begun().Again,
			ended:     r.LastRecord(),
			complete:  !r.Open() && s.State.Ended.Outcome == runstate.Done && s.State.Final(),
			journaled: true,
		})
	}

	for _, x := range exports {
		commits = append(commits, commit{
			Export:   ownership.Export{Run: x.Run, Key: x.Key, Identity: &runstate.JobIdentity{Variables: x.Variables}},
			again:    x.Again,
			ended:    cmp.Or(x.Ended, x.Began),
			complete: x.State == string(runstate.Done) || x.State == history.StateDeleted,
		})
	}

	return commits
}

// resolvedBy reports whether a commit has done what the attempt was meant to do.
func (a Attempt) resolvedBy(c commit) bool {
	if !c.complete || c.Key != a.Key || !a.sameValues(c) {
		return false
	}
	if c.ended.After(a.Ended) {
		return true
	}

	// An earlier commit of the same key counts too, unless the attempt was meant to replace that
	// commit or was rejected because of it.
	replaces := c.again != a.Again || a.Overwrite
	rejected := a.Code == outcome.Usage || a.Code == outcome.NeedsIntervention
	return a.Key != "" && !replaces && !rejected
}

// sameValues reports whether a commit is known to have the attempt's variable values.
func (a Attempt) sameValues(c commit) bool {
	// The state and the query have already selected the job, so keep its name and origin out of the
	// comparison.
	x := c.Export
	x.Name = a.Job
	x.Origin = ""

	job := ownership.Job{Plan: &plan.Plan{Name: a.Job, Identity: &a.Identity, Templates: a.Templates}}
	return job.Classify(x).Relation == ownership.Own
}

// appendLosses appends the records of known losses that released versions have written.
func (d *directory) appendLosses(found []Attempt) ([]Attempt, error) {
	for _, name := range d.losses {
		a, err := d.read(name)
		if err != nil {
			return found, err
		}
		if a != nil {
			found = append(found, *a)
		}
	}
	return found, nil
}
