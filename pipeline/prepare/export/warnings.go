package export

import (
	"context"
	"slices"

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

	_ = request.Each(ctx, o.tables, compareLayouts) // it cannot fail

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

	runs, err := o.Store.WorkingSet(req.Plan.Name)
	o.warnNewIdentity(runs)
	o.warnIfCopy(ctx, runs)
	return err
}

// compareLayouts warns if a table's files cannot be read together with those of its previous export.
func compareLayouts(ctx context.Context, t *table) error {
	t.resolver.CompareLayouts(ctx, t.Plan, t.Source, t.searched)
	return nil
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
