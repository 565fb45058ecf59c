package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// warn logs the likely mistakes in a run that is about to start.
func (n *newRun) warn(ctx context.Context) error {
	exporter := n.exporter
	exporter.Warn(exporter.Sinks.Warnings(n.request.Plan))
	var warnings []string
	own := len(n.request.Plan.Sinks)
	for _, sink := range slices.Concat(n.sinks[:own], n.manifestSinks[:own]) {
		if sink != nil && sink.Warner != nil {
			warnings = append(warnings, sink.Warner.Warnings()...)
		}
	}
	if exporter.Warn(warnings); n.tables != nil {
		exporter.Warn(slices.DeleteFunc(n.tableWarnings(), func(w string) bool { return slices.Contains(warnings, w) }))
		_ = n.tables.each(ctx, func(t *tableRun, ctx context.Context) error { // it cannot fail
			t.resolver().CompareLayouts(ctx, t.request.Plan, t.request.Source)
			return nil
		})
	} else if !n.request.Plan.ManyTables() {
		n.resolver().CompareLayouts(ctx, n.request.Plan, n.request.Source)
	}
	var empty []string
	for _, f := range n.request.files() {
		if f.Bytes == 0 {
			empty = append(empty, f.Path)
		}
	}
	if len(empty) > 0 && n.request.Plan.OnEmpty != plan.EmptyFail {
		exporter.Log.Warn("the source has zero-byte files; if that means its producer failed, use --on-empty fail so that an empty export is not committed", "files", outcome.Abbreviate(empty))
	}
	runs, err := exporter.Store.WorkingSet(n.request.Plan.Name)
	n.compareIdentities(runs)
	n.warnCopy(ctx, runs)
	if n.request.sequence().once && slices.ContainsFunc(n.request.Plan.Sinks, func(s plan.Sink) bool {
		return !s.Rejects && !s.Upserts() && s.Replace == plan.ReplaceNever && (s.Records == nil || !s.Records.Replaces)
	}) {
		n.warnOverlap(ctx, n.exporter.Store.WithCommit(runs, n.previous))
		n.warnIncremental(ctx)
	}
	return err
}

// warnOverlap warns if the job's previous export, still published, read some of the same files.
func (n *newRun) warnOverlap(ctx context.Context, runs []runstore.Entry) {
	for _, r := range slices.Backward(runs) {
		if r.Err != nil || r.View.State.Decision != runstate.Commit || r.View.State.Totals().Rows == 0 {
			continue
		}
		repeated, _ := n.request.compareFiles(r.Begun(), byContent)
		if len(repeated) == 0 {
			return
		}
		if recorded, err := n.exporter.Sinks.ManifestOutcome(ctx, r.Begun()); recorded != "" || err != nil || r.Open() {
			n.exporter.Log.Warn("the previous export already included some of these source files, so their rows will be duplicated; use --incremental files, or put {key} in the source path",
				"previous_run", r.Run, "files", outcome.Abbreviate(repeated))
		}
		return
	}
}

// compareIdentities warns if a destination's identity changed since the previous run, which
// suggests an unmounted volume.
func (n *newRun) compareIdentities(runs []runstore.Entry) {
	last := map[string]runstate.SinkID{}
	for _, r := range runs {
		if b := r.Begun(); b != nil {
			for _, id := range b.OwnSinks() {
				last[id.To] = id
			}
		}
	}
	for _, id := range n.begun.OwnSinks() {
		if was, ok := last[id.To]; ok && stage.FolderOf(was.Identity) != stage.FolderOf(id.Identity) {
			n.exporter.Log.Warn("the destination's ID has changed since the previous run; check that its volume is mounted",
				"destination", id.To, "identity", id.Identity, "was", was.Identity)
		}
	}
}
