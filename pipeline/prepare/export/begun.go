package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/guarantee"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/savedrequest"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// outline returns the part of the run's first journal record that is known once its sinks are open.
// Stream 0 is the job's only table or the root of many, whose tables are numbered from 1.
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

// announce returns the run's complete first journal record. If the run has a key or a
// position, it also adds the run to the job's index, where later runs find it without its journal.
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

	if p.CommitCheckpoints {
		b.Chain = &runstate.Chain{Export: b.Run, Number: 1}
	}

	h.Volumes = o.mountPoints(p)
	if !b.IsPlain() {
		o.index.Announce(ctx, p, b, &h)
	}
	if len(o.members) > 0 {
		h.Tables = o.Tables.Records()
	}
	p.History = &h
	p.Request = o.req.Settings

	if mayNeedNewRun(p) {
		p.Requested, err = savedrequest.Encode(o.Catalog, o.requested)
		if err != nil {
			return nil, err
		}
	}
	b.Plan, err = encodePlan(p)
	if err != nil {
		return nil, err
	}

	b.Base, err = baseFor(b, len(h.Tables), o.Previous)
	return b, err
}

// begun builds the run's first journal record from what the phases have found, except for the
// fields that announce adds. It does no I/O.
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
	b.Checked = o.hasChecks()

	// The run's delivery guarantee has the conditions of all tables, and their earliest deadline.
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

// encodePlan returns a plan as a new run's journal stores it.
func encodePlan(p plan.Plan) (json.RawMessage, error) {
	p.Revision = plan.LatestRevision
	p.Regroup = slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool { return len(s.PartitionBy) > 0 })

	text, err := json.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("encode the plan: %w", err)
	}
	return text, nil
}

// begin creates the journal of the run b, and hands the open sinks and sources over to the run.
// holdsLocks means that the source's snapshot holds locks there. The caller holds the job lock,
// under which it has listed runs.
func (o *opened) begin(b *runstate.Begun, holdsLocks bool, runs []runstore.Entry) (*run.Active, error) {
	ar, err := o.Runner.Start(*b, o.req.ExportDigest, runs)
	if _, claimed := errors.AsType[*runstate.ClaimedError](err); claimed {
		return nil, err
	}
	if errors.Is(err, runstate.ErrBegun) { // the journal exists but may not be durable
		return nil, outcome.Failf(outcome.Incomplete, o.Command("resume %s", b.Run), "start the run in %s: %w", o.Store.Home, err).
			Because(cause.State)
	}
	if err != nil {
		return nil, outcome.StateFailure(fmt.Errorf("start the run in %s: %w", o.Store.Home, err))
	}

	o.started = true
	for _, t := range o.all() {
		ar.Sinks = append(ar.Sinks, t.Open...)
		ar.ManifestSinks = append(ar.ManifestSinks, t.manifests...)
	}
	for _, t := range o.tables {
		ar.Sources = append(ar.Sources, t.Input)
	}

	// The run closes ar.Snapshot as soon as it has read its tables, which releases the locks. The
	// ranges of one table's load share a snapshot, so theirs must stay open.
	sharesSnapshot := o.History.Range.More || o.Continues
	endsLocks := holdsLocks && !sharesSnapshot
	if len(o.members) > 0 || endsLocks {
		ar.Snapshot = o.req.Source
	}

	o.Store.Appended(ar.State(), runstate.Record{At: o.Retry.Now().UTC(), Begun: ar.State().Begun})
	o.Log.Debug("run begun", "run", b.Run, "job", b.Job, "key", b.Key, "guarantee", b.Guarantee, "handles", 0)
	return ar, nil
}
