package schema

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// previousExport looks up what a job exported last. Each destination is asked at most once, and only
// if the state does not know.
type previousExport struct {
	resolver *Resolver
	plan     plan.Plan
	found    map[string]*history.Previous // by destination; nil if it has none

	// These cache the result of resolution.committedPlan.
	committed    *plan.Plan
	hasReadState bool
}

// For returns the resolver for a plan. The job's earlier columns do not bind a run that replaces all of
// its output, so that run's resolver knows no earlier runs.
func (resolver *Resolver) For(p plan.Plan) *Resolver {
	if !p.OverwritesPosition() {
		return resolver
	}

	fresh := *resolver
	fresh.withHistory = resolver
	fresh.Latest = nil
	fresh.Runs = []runstore.Entry{}
	return &fresh
}

// withoutDetection reports whether the job's previous export read its files only as the options said.
func (p *previousExport) withoutDetection(ctx context.Context) (bool, error) {
	runs, err := p.resolver.runs(p.plan, false)
	if err != nil {
		return false, err
	}
	for _, r := range slices.Backward(p.resolver.Store.WithCommit(runs, p.resolver.Latest)) {
		if b := r.Begun(); b != nil && r.View.State.Decision != runstate.Abort {
			return !publish.ReadingOf(b).Detect, nil
		}
	}

	x := p.closest(ctx)
	return x != nil && x.Relevance == history.Own && !x.Manifest.Detect, nil
}

// closest returns the export that is closest to the job at any of its directories, or nil.
func (p *previousExport) closest(ctx context.Context) (best *history.Previous) {
	for _, s := range p.plan.RowSinks() {
		if best != nil && best.Relevance == history.Own {
			break
		}
		if x := p.published(ctx, s); x != nil && (best == nil || x.Relevance > best.Relevance) {
			best = x
		}
	}
	return best
}

// published returns the previous export according to a destination, or nil.
func (p *previousExport) published(ctx context.Context, s plan.Sink) *history.Previous {
	if p.plan.OverwritesPosition() {
		return nil
	}

	x, searched := p.found[s.To]
	if searched || s.Records != nil { // a table checks columns itself
		return x
	}

	x, err := p.resolver.Previous(ctx, p.plan, s)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) && ctx.Err() == nil {
		message.Warnf("check_skipped", "cannot read the destination's manifests, so the columns were not compared with earlier exports").
			Log(p.resolver.Log, "destination", s.To, "error", err)
	}

	if p.found == nil {
		p.found = map[string]*history.Previous{}
	}
	p.found[s.To] = x
	return x
}

// at returns the previous export at a directory or its siblings, or nil. The state is asked first.
func (p *previousExport) at(ctx context.Context, s plan.Sink) *history.Previous {
	runs, _ := p.resolver.runs(p.plan, false) // the run reports an unreadable state
	for _, r := range slices.Backward(p.resolver.Store.WithCommit(runs, p.resolver.Latest)) {
		if !r.Committed() {
			continue
		}

		then, _ := plan.Decode(r.Begun().Plan) // an unreadable plan has no sinks
		for i, was := range then.Sinks {
			sharesTemplate := s.Template != "" && was.Template == s.Template
			if was.Place().To != s.Place().To && !sharesTemplate {
				continue
			}
			if m, err := publish.ExpectedManifest(r.View.State, i); err == nil && history.HasFilesFor(m, s) {
				was.Reach = s.Reach
				return history.PreviousOf(p.plan, m, was.Place())
			}
		}
	}

	return p.published(ctx, s)
}
