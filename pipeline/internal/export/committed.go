package export

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// alreadyEnded returns the result for a request whose run has ended, or nil if that run no longer
// counts. With readOnly it creates nothing at the destinations.
func (exporter *Exporter) alreadyEnded(ctx context.Context, ended runstore.Entry, req Request, readOnly bool) (*outcome.Result, error) {
	r := &outcome.Result{Already: true}
	r.Fill(ended.View.State)
	if counts, err := req.policy.confirm(ctx, exporter, req, r, readOnly); !counts {
		return nil, err
	}
	return r, nil
}

// compareWithCommitted reports in r what the request asks for that an earlier run, which satisfied
// it, did not deliver.
func (exporter *Exporter) compareWithCommitted(ctx context.Context, req Request, r *outcome.Result) {
	b := r.State().Begun
	for _, s := range req.Plan.Of(b.Export()).Sinks {
		if then, err := sinks.SinkOf(b, runstate.SinkID{To: s.To}); err == nil && s.Marker != "" && s.Marker != then.Marker {
			r.Warnings = append(r.Warnings, fmt.Sprintf("the marker %s was not written, because run %s started without it", s.Marker, b.Run))
		}
	}
	if req.Found != nil {
		req.policy.compare(ctx, exporter, req, r)
	}
}

// wouldRepeat reports whether a keyless request would export rows that the run of o, which was
// just resumed, has committed to one of the same destinations.
func (exporter *Exporter) wouldRepeat(ctx context.Context, req Request, o outcome.Result) bool {
	if req.sequence().recorded || o.State() == nil || o.State().Decision != runstate.Commit || o.Rows == 0 {
		return false
	}
	b := o.State().Begun
	if b.Key != "" || b.Again != req.Again ||
		!slices.ContainsFunc(req.Plan.Of(b.Export()).Sinks, func(s plan.Sink) bool { return slices.Contains(o.Sinks, s.To) }) {
		return false
	}
	if !req.Plan.Source.Traits().Fingerprinted {
		return req.samePlan(b)
	}
	unchanged, _ := req.compareFiles(b, byContent)
	sameName, _ := req.compareFiles(b, byPath)
	return len(unchanged) > 0 || len(sameName) > 0 && exporter.sourceIntact(ctx, o.State())
}

// sourceIntact reports whether everything that a run read is still in its source.
func (exporter *Exporter) sourceIntact(ctx context.Context, s *runstate.State) bool {
	p, err := outcome.PlanOf(s)
	if err == nil {
		_, _, err = exporter.Catalog.Sources().Reopen(ctx, p, s.Begun.Source, s.Begun.Splits, s.Staged())
	}
	return err == nil
}
