package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/guarantee"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// outline returns the part of the run's first record that is known once its sinks are open.
func (o *opened) outline() *runstate.Begun {
	b := &runstate.Begun{Sequence: o.Sequence, Slot: o.Slot, Follows: o.Follows, Position: o.Position, Supersedes: o.Supersedes}
	for stream, t := range o.all() {
		for _, id := range t.ids {
			id.Stream = stream
			b.Sinks = append(b.Sinks, id)
		}
		for _, split := range t.splits {
			split.Stream = stream
			b.Splits = append(b.Splits, split)
		}
	}
	for _, t := range o.members {
		b.Streams = append(b.Streams, runstate.Stream{Table: t.Name, Columns: t.Plan.OutputColumns(), Position: t.Range})
	}
	return b
}

// announce adds the run to the job's index, and returns its first record.
func (o *opened) announce(ctx context.Context) (*runstate.Begun, error) {
	b, err := o.begun()
	if err != nil {
		return nil, err
	}
	p, h := o.req.Plan, o.History
	if slices.ContainsFunc(p.Sinks, plan.Sink.Numbered) {
		h.PartNotes, err = o.findPartNotes(ctx, b)
		if err != nil {
			return nil, err
		}
	}
	if b.MarkKey() == "" && needsSlots(p) {
		b.Sequence = publish.ReservedKey + string(b.Run)
	}
	if p.CommitCheckpoints {
		b.Chain = &runstate.Chain{Export: b.Run, Number: 1}
	}
	recorded := policyOf(o.req).commits().recorded
	if recorded {
		o.index.Announce(ctx, p, b, &h)
	}
	if len(o.members) > 0 {
		h.Tables = o.Tables.Records()
	}
	if recorded || needsSlots(p) || h.Tables != nil {
		p.History = &h
	}
	b.Plan, err = encodePlan(p)
	return b, err
}

// needsSlots reports whether a run needs a commit record even without a key.
func needsSlots(p plan.Plan) bool {
	_, toTables := p.Records()
	return toTables || p.CommitCheckpoints || slices.ContainsFunc(p.Sinks, plan.Sink.Numbered)
}

// begun returns what the phases have found of the run's first record. It does no I/O.
func (o *opened) begun() (_ *runstate.Begun, err error) {
	req, p := o.req, o.req.Plan
	b := o.outline()
	b.Run = req.Run
	b.Job = p.Name
	b.Origin = p.Origin
	b.Key = req.Key
	b.Again = req.Again
	b.Source = req.Found.Own
	b.Fingerprint = req.Found.Digest
	b.Content = req.Found.Content
	b.PlanDigest = req.Digest
	b.Columns = p.OutputColumns()
	b.Made = o.Process.Versions
	b.OpenPGP = p.Encrypts() || p.Source.PGP != nil
	label, deadline := o.root.guarantee, o.root.deadline
	for i, t := range o.members {
		label = withCondition(label, t.guarantee)
		deadline = earliest(deadline, t.deadline)
		b.Streams[i].Plan, err = encodePlan(t.Plan)
		if err != nil {
			return nil, err
		}
	}
	b.Guarantee = guarantee.Until(label, deadline)
	return b, nil
}

func encodePlan(p plan.Plan) (json.RawMessage, error) {
	p.Revision = plan.LatestRevision
	p.Regroup = slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool { return len(s.PartitionBy) > 0 })
	p.CatchUp, p.PastKey = false, false
	text, err := json.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("encode the plan: %w", err)
	}
	return text, nil
}

// begin creates the run, which may hold locks at its source. The caller holds the job lock.
func (o *opened) begin(b *runstate.Begun, holdsLocks bool, runs []runstore.Entry) (*run.Active, error) {
	if o.overtakenBy != nil {
		if i := slices.IndexFunc(runs, o.overtakenBy); i >= 0 {
			return nil, outcome.Fail(outcome.Locked, "", stage.Overtaken(b.Sinks[0].To, runs[i].Run))
		}
	}
	ar, err := o.Runner.Start(*b, o.req.ExportDigest, runs)
	if _, claimed := errors.AsType[*runstate.ClaimedError](err); claimed {
		return nil, err
	}
	if errors.Is(err, runstate.ErrBegun) { // the journal exists but may not be durable
		return nil, outcome.Failf(outcome.Incomplete, o.Command("resume %s", b.Run), "start the run in %s: %w", o.Store.Home, err)
	}
	if err != nil {
		return nil, outcome.Failf(outcome.Unavailable, "", "start the run in %s: %w", o.Store.Home, err)
	}
	o.started = true
	for _, t := range o.all() {
		ar.Sinks = append(ar.Sinks, t.Open...)
		ar.ManifestSinks = append(ar.ManifestSinks, t.manifests...)
	}
	for _, t := range o.tables {
		ar.Sources = append(ar.Sources, t.Input)
	}
	sharesSnapshot := o.History.Range.More || o.Continues // with the other ranges of a load
	endsLocks := holdsLocks && !sharesSnapshot
	if len(o.members) > 0 || endsLocks {
		ar.Snapshot = o.req.Source
	}
	o.Store.Appended(ar.State(), runstate.Record{At: o.Retry.Now().UTC(), Begun: ar.State().Begun})
	o.Log.Debug("run begun", "run", b.Run, "job", b.Job, "key", b.Key, "guarantee", b.Guarantee, "handles", 0)
	return ar, nil
}
