package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/concurrent"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// warn logs the likely mistakes in a run that is about to start.
func (o *opened) warn(ctx context.Context) error {
	req := o.req
	req.Warn(req.Plan.Warnings()...)
	own := sinkWarnings(slices.Concat(o.root.Open, o.root.manifests))
	req.Warn(own...)
	o.warnOfNewRisks()
	o.warnOfSpoolSpace()

	// In a job of many tables, log each table's warnings once, unless the job's own sinks had them.
	var ofMembers []message.Message
	var plans []plan.Plan
	for _, t := range o.members {
		plans = append(plans, t.Plan)
		for _, w := range t.Plan.Warnings() {
			ofMembers = append(ofMembers, w.OfTable(t.Name))
		}
		for _, w := range sinkWarnings(t.Open) {
			ofMembers = append(ofMembers, w.AboutTables(t.Name))
		}
	}
	for _, note := range slices.CompactFunc(slices.Concat(o.Sinks.FormatWarnings(req.Plan), o.Sinks.FormatWarnings(plans...)), message.Message.Repeats) {
		o.Log.Info(note.String())
	}
	isOwn := func(w message.Message) bool { return slices.ContainsFunc(own, w.Repeats) }
	req.Warn(slices.DeleteFunc(message.Distinct(ofMembers), isOwn)...)

	// Compare the run with earlier exports. Both searches only read, and neither can fail.
	runs, err := o.Store.WorkingSet(req.Plan.Name)
	mayDuplicate := slices.ContainsFunc(req.Plan.RowSinks(), o.keepsRows) && req.Plan.Incremental == nil && !isGuarded(req)
	var overlaps []overlap
	_ = concurrent.DoIf(features.CanOverlap(features.Sinks(o.root.Open)...),
		func() error { return request.Each(ctx, o.tables, compareLayouts) },
		func() error {
			if mayDuplicate {
				overlaps = overlapSearch{o}.find(ctx, o.Store.WithCommit(runs, o.Previous))
			}
			return nil
		},
	)

	var empty []string
	for _, f := range req.Files() {
		if f.Bytes == 0 {
			empty = append(empty, f.Path)
		}
	}
	if len(empty) > 0 && req.Plan.OnEmpty != plan.EmptyFail {
		message.Warnf("empty_source", "the source has zero-byte files; if that means its producer failed, use %s so that an empty export is not committed", advice.Flags("--on-empty fail")).
			Log(o.Log, "files", outcome.Abbreviate(empty))
	}

	o.warnNewIdentity(runs)
	o.warnIfCopy(ctx, runs)
	if mayDuplicate {
		overlapSearch{o}.warn(overlaps)
		overlapSearch{o}.warnOfGrownFiles(ctx, o.Store.WithCommit(runs, o.Previous))
		if !req.Plan.Overwrite {
			o.warnIncremental(ctx)
		}
	}
	return err
}

// compareLayouts warns if a table's files cannot be read together with those of its previous export.
func compareLayouts(ctx context.Context, t *table) error {
	t.resolver.CompareLayouts(ctx, t.Plan, t.Source, t.searched)
	return nil
}

// keepsRows reports whether a sink will have the rows of earlier exports beside those of this run.
func (o *opened) keepsRows(s plan.Sink) bool {
	return accumulates(s) && !slices.Contains(o.root.dropped, s.To)
}

// sinkWarnings collects the warnings of the given sinks, which may include nil.
func sinkWarnings(open []*features.Sink) (warnings []message.Message) {
	for _, sink := range open {
		if sink != nil && sink.Warner != nil {
			warnings = append(warnings, sink.Warner.Warnings()...)
		}
	}
	return warnings
}

// accumulates reports whether each export adds its rows to those of the earlier ones.
func accumulates(s plan.Sink) bool {
	adds := s.Records == nil || s.Appends()
	return adds && s.Replace == plan.ReplaceNever
}

// warnIncremental warns if an incremental run of the job has already exported some of the files
// that this run reads.
func (o *opened) warnIncremental(ctx context.Context) {
	for _, name := range o.index.Last.Positions {
		key := o.ledgerOf(o.root).Key(name, 0)
		tail, _ := key.Tail(ctx) // only a warning depends on the result
		if tail.Mark == nil || tail.Successor != nil || !o.req.Compare(tail.Mark.State().Begun).SameFilter {
			continue
		}

		at, _ := o.index.PositionAt(ctx, key, tail.Mark.State())
		var repeated []string
		for _, f := range o.req.Files() {
			if _, exported := at.Files[f.Path]; exported {
				repeated = append(repeated, f.Path)
			}
		}
		if len(repeated) > 0 {
			message.Warnf("duplicate_rows", "an incremental run of this job has already exported some of these source files, so their rows will be duplicated; use clinkctl position --redo-file to replace them instead").
				Log(o.Log, "files", outcome.Abbreviate(repeated))
		}
	}
}

// warnNewIdentity warns if a destination's identity changed since the previous run, which
// suggests an unmounted volume.
func (o *opened) warnNewIdentity(runs []runstore.Entry) {
	last := map[string]runstate.SinkID{}
	for _, r := range runs {
		if b := r.Begun(); b != nil {
			for _, id := range b.OwnSinks() {
				last[id.To] = id
			}
		}
	}

	for _, id := range o.root.ids {
		if was, ok := last[id.To]; ok && stage.FolderOf(was.Identity) != stage.FolderOf(id.Identity) {
			message.Warnf("replaced_destination", "the destination's ID has changed since the previous run; check that its volume is mounted").
				Log(o.Log, "destination", id.To, "identity", id.Identity, "was", was.Identity)
		}
	}
}
