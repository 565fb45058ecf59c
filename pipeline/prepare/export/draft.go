package export

import (
	"cmp"
	"context"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A new run is prepared in phases. Each returns what it has found, which the next one takes over:
//
//	place     the run's slot, and the rows that it reads   place.go
//	resolve   its tables and their columns                 resolve.go
//	open      their sinks, which are then checked          open.go
//	begun     its first record                             begun.go

// draft has the services of one attempt to prepare a run.
type draft struct {
	*Exporter
	index     *history.JobIndex
	readOnly  bool // the draft only reports what a run would do
	sampling  schema.Sampling
	exceeded  []plan.Exceeded
	requested plan.Plan // the command's plan, which the run may have to save
}

// newDraft returns a draft whose index the caller closes.
func (exporter *Exporter) newDraft(readOnly bool) draft {
	return draft{Exporter: exporter, index: &history.JobIndex{Scanner: exporter.Scanner, ReadOnly: readOnly}, readOnly: readOnly}
}

// prepared is the result of all phases. After a failure, it has what the completed phases have
// found.
type prepared struct {
	mark   *publish.Mark   // the commit record of a run to follow instead of beginning one
	record *runstate.Begun // the new run's first journal record, if mark is nil

	tables   *request.Tables
	compared []schema.Change  // the comparison of each destination table with its source
	opened   *opened          // nil if the sinks were not opened; the caller closes it
	finished []outcome.Result // the results of earlier runs that had to be finished first
	findings []health.Finding // missing or stale data, to report with the request's result
}

// prepare makes every check of a new run, and builds its first journal record. It stops early if it
// finds a commit record (mark) to follow instead.
func (d draft) prepare(ctx context.Context, req *request.Request, tracker position.Tracker) (p prepared, err error) {
	defer process.WaitOnSinks(ctx, "prepare the run at", req.Plan)()
	defer d.Store.ShareListing(req.Plan.Name)()

	label, err := d.Sinks.Guarantee(req.Plan, req.Key)
	if err != nil {
		return p, err
	}

	if err := d.checkVolumes(req.Plan); err != nil {
		return p, err
	}

	at, mark, err := d.place(ctx, req, tracker)
	p = prepared{mark: mark, tables: at.Tables, finished: at.finished, findings: at.findings}
	if err != nil || mark != nil {
		return p, err
	}

	r, err := d.resolve(ctx, at)
	p.compared = r.compared()
	if err != nil {
		// The columns do not matter if the key is already committed, and the schema may have changed
		// since that commit.
		p.mark = d.committedMark(ctx, at.req)
		if p.mark != nil {
			return p, nil
		}
		return p, err
	}
	if stale := r.staleTables(); stale != nil {
		return p, stale // the command tries again, and copies those tables
	}

	o, err := r.open(ctx, label)
	p.opened = o
	if err != nil {
		return p, err
	}
	reconciled, err := o.reconcile(ctx)
	p.finished = append(p.finished, reconciled...)
	if err != nil {
		return p, err
	}

	p.mark, err = policyOf(at.req).reserve(ctx, o, tracker)
	if err != nil || p.mark != nil {
		return p, err
	}
	if err := cmp.Or(d.checkPeriod(req), o.checkSourceBytes(), o.checkDirectories(ctx)); err != nil {
		return p, err
	}
	if err := o.prepareChecks(ctx); err != nil {
		return p, err
	}
	if err := o.check(ctx); err != nil {
		return p, err
	}
	dropped, err := o.droppedKeys(ctx)
	if err != nil {
		o.undoAlterations(ctx)
		return p, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	p.findings = append(p.findings, dropped...)
	if len(o.members) > 0 {
		o.updateLackingKeys()
	}

	p.record, err = o.announce(ctx)
	if err != nil || at.Continues { // the first range of a load has logged the warnings
		return p, err
	}
	reviewKeyRanges(o.Log, o.tables)
	return p, o.warn(ctx)
}
