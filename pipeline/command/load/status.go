package load

import (
	"context"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
)

// Status is how far a loader has come.
type Status struct {
	Loader string `json:"loader"`
	Job    string `json:"job,omitempty"`
	Home   string `json:"directory"` // where it keeps its records

	Backlog     int       `json:"backlog"` // the exports that it has not loaded
	BacklogRows int64     `json:"backlog_rows"`
	Oldest      time.Time `json:"oldest,omitzero"` // when the first of them began

	LastLoaded time.Time        `json:"last_loaded,omitzero"`
	Failure    *loaders.Failure `json:"last_failure,omitempty"` // until the loader gets past it
}

// describe sets the fields that follow from a loader's progress and the exports that it has not loaded.
func (s *Status) describe(loader loaders.Registered, backlog []*export) {
	s.LastLoaded = loader.LastSettled
	s.Backlog = len(backlog)
	for _, x := range backlog {
		if x.manifest != nil {
			s.BacklogRows += x.manifest.Rows
		}
		if s.Oldest.IsZero() || x.Run.Began().Before(s.Oldest) {
			s.Oldest = x.Run.Began()
		}
	}
}

// Statuses describes the loaders of a job. Without the job's plan, it takes the destinations from the latest
// run, and asks only those at which the state knows of a loader. It modifies nothing.
func Statuses(ctx context.Context, scanner *history.Scanner, job string, p *plan.Plan) (all []Status) {
	hasOnlyName := p == nil
	if hasOnlyName && scanner.Store.HasLoader("") {
		p, _ = scanner.LatestPlan(job) // listing the runs reports the error
	}
	if p == nil {
		return nil
	}

	for _, s := range p.Sinks {
		if !receivesFiles(s) {
			continue
		}
		o := newOutbox(scanner, p, s)
		if hasOnlyName && !o.hasKnownLoader() {
			continue
		}

		statuses, err := o.lookUpStatuses(ctx)
		if err != nil {
			message.Warnf("incomplete_view", "cannot read the backlog of the job's loaders").Log(scanner.Log, "job", job, "error", err)
		}
		all = append(all, statuses...)
	}
	return all
}

// lookupTimeout limits the search for loaders. Most jobs have none, so a destination that does not answer is
// neither waited for nor reported.
const lookupTimeout = 5 * time.Second

// lookUpStatuses finds the outbox's loaders and describes them. It leaves a call behind that ignores
// cancellation, as one on a dead network mount does, because status must work during an outage.
func (o *outbox) lookUpStatuses(ctx context.Context) ([]Status, error) {
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	var all []Status
	var err error
	searched, described := make(chan struct{}), make(chan struct{})
	go func() {
		finder := &loaders.Finder{Sinks: o.Sinks}
		defer close(described)
		defer finder.Close()

		found, searchErr := finder.Above(lookup, o.sink, o.home.To)
		close(searched)
		if searchErr == nil {
			all, err = o.statuses(ctx, found)
		}
	}()

	select {
	case <-searched:
	case <-lookup.Done():
		return nil, nil
	}

	select {
	case <-described:
		return all, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// statuses describes those of some loaders that want the exports of the outbox's job.
func (o *outbox) statuses(ctx context.Context, found []loaders.Registered) (all []Status, _ error) {
	found = slices.DeleteFunc(slices.Clone(found), func(r loaders.Registered) bool { return !o.concerns(r) })
	if len(found) == 0 {
		return nil, nil
	}
	listed, err := o.list(ctx)
	if err != nil {
		return nil, err
	}

	manifests := map[history.ListedManifest]*export{}
	for _, loader := range found {
		b, err := o.readBacklog(ctx, loader, listed, manifests)
		if err != nil {
			return all, err
		}

		isAnotherJobs := func(x *export) bool {
			return x.manifest != nil && !o.selection.Covers(o.home.To, x.filesDir, x.manifest)
		}
		status := Status{Loader: loader.Name, Job: o.job.Name, Home: loader.Home}
		status.describe(loader, slices.DeleteFunc(b.exports, isAnotherJobs))
		if status.Backlog > 0 {
			status.Failure, err = loader.LastFailure(ctx, loader.SelectionID)
			if err != nil {
				return all, err
			}
		}
		all = addStatus(all, status)
	}
	return all, nil
}

// concerns reports whether a loader may want exports of the outbox's job.
func (o *outbox) concerns(r loaders.Registered) bool {
	s := r.Selection
	if len(s.Jobs) > 0 {
		return slices.Contains(s.Jobs, o.job.Name)
	}
	return s.Below || r.Home == o.home.To && s.Path == o.selection.Path && s.File == o.selection.File
}

// addStatus adds a status to a list, which keeps the worst one for a loader with several selections.
func addStatus(all []Status, s Status) []Status {
	i := slices.IndexFunc(all, func(o Status) bool { return o.Loader == s.Loader && o.Home == s.Home })
	if i < 0 {
		return append(all, s)
	}

	isWorse := s.Failure != nil || all[i].Failure == nil && s.Backlog > all[i].Backlog
	if isWorse {
		all[i] = s
	}
	return all
}
