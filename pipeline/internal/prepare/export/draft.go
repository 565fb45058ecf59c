package export

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema"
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
	index    *history.JobIndex
	readOnly bool // it only reports what a run would do
	sampling schema.Sampling
}

// newDraft returns a draft whose index the caller closes.
func (exporter *Exporter) newDraft(readOnly bool) draft {
	return draft{Exporter: exporter, index: &history.JobIndex{Scanner: exporter.Scanner, ReadOnly: readOnly}, readOnly: readOnly}
}

// prepared is the result of all phases. After a failure, it has what the completed ones have found.
type prepared struct {
	mark   *publish.Mark   // of the commit that already satisfies the request; otherwise
	record *runstate.Begun // the new run's first record

	tables   *request.Tables
	compared []schema.Change
	opened   *opened          // nil if that phase was not reached; the caller closes it
	finished []outcome.Result // of predecessors that had to be finished first
	findings []health.Finding // for the request's result
}

// prepare makes every check of a new run, and builds its first record.
func (d draft) prepare(ctx context.Context, req *request.Request, tracker position.Tracker) (p prepared, err error) {
	defer process.WaitOnSinks(ctx, "prepare the run at", req.Plan)()
	label, err := d.Sinks.Guarantee(req.Plan, req.Key)
	if err != nil {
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
		p.mark = d.committedMark(ctx, at.req)
		if p.mark != nil { // the schema may have changed since that commit
			return p, nil
		}
		return p, err
	}
	if stale := r.staleTables(); stale != nil {
		return p, stale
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
	if err := o.check(ctx); err != nil {
		return p, err
	}
	p.findings = append(p.findings, o.droppedKeys(ctx)...)

	p.record, err = o.announce(ctx)
	if err != nil || at.Continues {
		return p, err
	}
	return p, o.warn(ctx)
}
