package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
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

	if err := request.Each(ctx, o.tables, compareLayouts); err != nil {
		return err
	}

	runs, err := o.Store.WorkingSet(req.Plan.Name)
	o.warnIfCopy(ctx, runs)
	return err
}

// compareLayouts warns if a table's files cannot be read together with those of its previous export.
func compareLayouts(ctx context.Context, t *table) error {
	return t.resolver.CompareLayouts(ctx, t.Plan, t.Source, t.searched)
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
