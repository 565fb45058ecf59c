package schema

import (
	"context"
	"log/slog"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Under evolve and follow, any row may widen a column. Most runs have no such row, so a run first assumes
// that its sample is typical. That is safe if it changes nothing beforehand, and if the decoder refuses
// every value for which inference would have chosen another kind of column.
//
// JSON with nested or mixed values is held to more: its decoder refuses whatever might have led to another
// type or field at any depth, so its columns are exactly those of the whole source.

// trySample returns a resolution from a sample, or nil if inference must read the whole source.
func (r *resolution) trySample(ctx context.Context) *resolution {
	p := r.Plan
	readsAll := p.Infer && r.rules.text && p.Evolve && p.Source.Traits().Rereadable
	stopsAtBadRow := !p.Rejects() && p.Source.Options["extra"] == nil
	if r.Sampling != TrySample || !readsAll || !stopsAtBadRow || p.CommitCheckpoints {
		return nil
	}

	trial, log := r.trial()
	trial.Plan.Resolved.Sampled = true
	var err error
	trial.Source, err = trial.Bind(ctx, trial.Plan, r.Source)
	if err != nil || trial.resolve(ctx) != nil { // inference from the whole source decides
		return nil
	}

	sawAll := trial.rows < trial.Plan.SampleLimit()
	if !sawAll && !trial.canStartOver() {
		return nil
	}

	trial.Plan.Resolved.Sampled = !sawAll
	if !sawAll && trial.needsStrictDecoder() {
		trial.Plan.Resolved.Strict = true
		trial.Source, err = trial.Bind(ctx, trial.Plan, trial.Source)
		if err != nil {
			return nil
		}
	}

	log.release()
	return trial
}

// trial returns a copy of r that logs only once it is accepted.
func (r *resolution) trial() (*resolution, heldLog) {
	log := heldLog{to: r.Log.Handler(), pending: new([]func())}
	trial := *r
	trial.Resolver = r.withLog(slog.New(log))
	return &trial, log
}

// canStartOver reports whether a row that the sample does not cover would stop the run, and leave no trace.
func (r *resolution) canStartOver() bool {
	p := r.Plan
	tables := slices.DeleteFunc(slices.Clone(p.RowSinks()), func(s plan.Sink) bool { return s.Records == nil })
	if len(r.Changes) > 0 || len(r.tables) < len(tables) || len(p.Resolved.Deferred) > 0 {
		return false
	}
	if slices.ContainsFunc(r.tables, (*table).limitsText) {
		return false
	}

	// A table's types, and its checks, depend on more of a sample than the strict decoder confirms.
	isStrict := r.needsStrictDecoder()
	readsAsInferred := len(tables)+len(p.Resolved.Lenient)+len(p.Resolved.Verbatim) == 0
	if isStrict && (!readsAsInferred || p.Source.Format != "ndjson") {
		return false
	}

	for _, c := range p.Columns {
		if c.Value != "" || r.declares(c.Name) || p.SkipsUnused() && r.isUnused(c.Name) {
			continue
		}
		read, err := plan.ParseColumn(c)
		at := indexOf(r.found, c.Name)
		if err != nil || c.Unseen || at < 0 || !r.checksValues(r.found[at], read.Type) {
			return false
		}
		if isStrict && !canConfirm(r.found[at].Type, read.Type) {
			return false
		}
	}
	return true
}

// needsStrictDecoder reports whether an inferred column is nested or json.
func (r *resolution) needsStrictDecoder() bool {
	return slices.ContainsFunc(r.Plan.Columns, func(c runstate.Column) bool {
		read, _ := plan.ParseColumn(c) // canStartOver refuses an invalid column
		isCompound := read.Type.Kind.Nested() || read.Type.Kind == columnar.JSON
		return isCompound && c.Value == "" && !r.declares(c.Name)
	})
}

// canConfirm reports whether the sample has shown every part of the type that is read, and a strict
// decoder can tell which values would change it.
func canConfirm(sampled, read columnar.Type) bool {
	if !read.Kind.Nested() {
		isWidened := sampled.Kind == columnar.Int64 && read.Kind == columnar.Decimal
		return (sampled.Kind == read.Kind || isWidened) && format.CanConfirm(read)
	}
	if sampled.Kind != read.Kind || read.Map || len(sampled.Fields) != len(read.Fields) {
		return false
	}

	for at, field := range read.Fields {
		if read.Kind == columnar.Struct {
			at = indexOf(sampled.Fields, field.Name)
		}
		if at < 0 || !canConfirm(sampled.Fields[at].Type, field.Type) {
			return false
		}
	}
	return true
}

// limitsText reports whether the server may refuse a longer text, which an upsert learns only after its decision.
func (t *table) limitsText() bool {
	return slices.ContainsFunc(t.columns, func(c stage.TableColumn) bool { return c.Length > 0 })
}

// checksValues reports whether reading a sampled column as a type accepts only what inference would.
func (r *resolution) checksValues(c columnar.Column, read columnar.Type) bool {
	sampled := c.Type
	switch {
	case r.notations[c.Name].Format != "" && read.Kind.Temporal(): // the format refuses a date of the other order
		return true
	case sampled.Kind == 0, c.Sample != nil && c.Sample.NonFinite:
		return false
	case sampled.Kind == columnar.Int64 && read.Kind == columnar.Decimal:
		return true
	}

	acceptsAnyText := read.Kind == columnar.String && r.rules.untyped && len(r.tables) == 0
	return sampled.Kind == read.Kind || acceptsAnyText
}

// withLog returns a copy that logs elsewhere.
func (resolver *Resolver) withLog(log *slog.Logger) *Resolver {
	env := *resolver.Env
	env.Log = log

	copied := *resolver
	copied.Scanner = &history.Scanner{Env: &env, Store: resolver.Store, Sinks: resolver.Sinks}
	return &copied
}

// heldLog is a slog.Handler that passes its records on only when it is released.
type heldLog struct {
	to      slog.Handler
	pending *[]func()
}

func (h heldLog) Enabled(ctx context.Context, level slog.Level) bool { return h.to.Enabled(ctx, level) }

func (h heldLog) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	*h.pending = append(*h.pending, func() { _ = h.to.Handle(ctx, r) }) // slog.Logger ignores the error too
	return nil
}

func (h heldLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return heldLog{h.to.WithAttrs(attrs), h.pending}
}

func (h heldLog) WithGroup(name string) slog.Handler { return heldLog{h.to.WithGroup(name), h.pending} }

func (h heldLog) release() {
	for _, handle := range *h.pending {
		handle()
	}
}
