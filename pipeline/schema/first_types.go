package schema

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
)

// A type that a run has only just inferred is not stored anywhere yet, so a later row that contradicts
// it is no reason to stop. The run starts over or, if it could not undo what it has done, reads all
// rows beforehand.

// Sampling says what the caller does about a row that contradicts the sample.
type Sampling int

// The kinds of Sampling.
const (
	KeepSample Sampling = iota // it fails, or reads only the first rows
	TrySample                  // it starts over with InferAll if the plan has Resolved.Sampled or Provisional
	InferAll                   // it cannot start over
)

// MayFitOtherTypes reports whether types inferred from the whole source might accept a bad row.
func MayFitOtherTypes(p plan.Plan, bad *format.DataError) bool {
	if bad.Cause == cause.FailedCheck { // every row has fitted its types
		return false
	}
	if p.Resolved.Sampled || p.Checks.Sampled && bad.Column != "" {
		return true
	}

	// Provisional types may still change, except in the columns whose type the job declares.
	name := columnName(p, bad)
	isDeclared := !p.Infers(name) || slices.ContainsFunc(p.Types, named(name))
	isAboutColumn := bad.Column != "" || bad.Cause == cause.UndeclaredKey
	return p.Resolved.Provisional && isAboutColumn && !isDeclared
}

// resolveFirstTypes is resolve, and reads beyond the sample where the types of new columns require it.
func (r *resolution) resolveFirstTypes(ctx context.Context) error {
	p := r.Plan
	stopsAtLateRow := p.Infer && r.rules.text && p.Source.Traits().Rereadable && !p.Evolve && !p.Rejects() && !p.CommitCheckpoints
	limitsSample := p.SampleLimit() != plan.DefaultSampleRows
	if r.Sampling == KeepSample || !stopsAtLateRow || limitsSample {
		return r.resolve(ctx)
	}

	trial, log := r.trial()
	err := trial.resolve(ctx)
	hasNewTypes := err == nil && (trial.first || len(trial.added) > 0 || trial.altersTables())
	provisional := hasNewTypes && trial.rows >= p.SampleLimit()
	mayStartOver := r.Sampling == TrySample && !trial.altersTables()
	if !provisional || mayStartOver {
		log.release()
		r.Resolution = trial.Resolution
		r.Plan.Resolved.Provisional = provisional
		return err
	}

	r.Plan.Resolved.InferredFromAll = true
	r.Source, err = r.Bind(ctx, r.Plan, r.Source)
	if err != nil {
		return err
	}
	return r.resolve(ctx)
}

// altersTables reports whether the run creates or alters a table before it reads its rows.
func (r *resolution) altersTables() bool {
	isMissing := func(s plan.Sink) bool {
		return tablechange.Creates(s) && !slices.ContainsFunc(r.tables, func(t *table) bool { return t.sink.To == s.To })
	}
	return slices.ContainsFunc(r.Plan.RowSinks(), isMissing) || slices.ContainsFunc(r.Changes, func(c Change) bool { return len(c.alter) > 0 })
}
