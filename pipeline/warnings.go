package pipeline

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Warnings describes the columns of a plan that common readers of its output formats reject.
func (e *Engine) Warnings(p plan.Plan) (warnings []string) {
	p.Copied = false
	schema, err := p.Schema()
	if err != nil {
		return nil // validation reports invalid plans, here and below
	}
	for _, s := range p.Sinks {
		w, _ := e.writer(s)
		if warner, ok := w.(format.Warner); ok {
			written, _ := s.Partition(schema)
			warnings = append(warnings, warner.Warnings(written)...)
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// warn logs the likely mistakes in a run that is about to start.
func (n *newRun) warn(ctx context.Context) error {
	e := n.engine
	e.warn(e.Warnings(n.request.plan))
	for _, sink := range slices.Concat(n.sinks, n.manifestSinks) {
		if sink != nil && sink.Warner != nil {
			e.warn(sink.Warner.Warnings())
		}
	}
	var empty []string
	for _, f := range n.request.files() {
		if f.Bytes == 0 {
			empty = append(empty, f.Path)
		}
	}
	if len(empty) > 0 && n.request.plan.OnEmpty != plan.EmptyFail {
		e.Log.Warn("the source has zero-byte files; if that means its producer failed, use --on-empty fail so that an empty export is not committed", "files", abbreviate(empty))
	}
	runs, err := e.workingSet(n.request.plan.Name)
	n.compareIdentities(runs)
	n.warnCopy(ctx, runs)
	if n.request.sequence().once && slices.ContainsFunc(n.request.plan.Sinks, func(s plan.Sink) bool {
		return !s.Rejects && !s.Upserts() && s.Replace == plan.ReplaceNever && (s.Records == nil || !s.Records.Replaces)
	}) {
		n.warnOverlap(ctx, runs)
	}
	return err
}

// warnOverlap warns if the job's previous export, still published, read some of the same files.
func (n *newRun) warnOverlap(ctx context.Context, runs []Entry) {
	for _, r := range slices.Backward(runs) {
		if r.Err != nil || r.View.State.Decision != runstate.Commit || r.View.State.Totals().Rows == 0 {
			continue
		}
		repeated, _ := n.request.compareFiles(r.begun(), byContent)
		if len(repeated) == 0 {
			return
		}
		if outcome, err := n.engine.manifestOutcome(ctx, r.begun()); outcome != "" || err != nil || r.open() {
			n.engine.Log.Warn("the previous export already included some of these source files, so their rows will be duplicated; use --incremental files, or put {key} in the source path",
				"previous_run", r.Run, "files", abbreviate(repeated))
		}
		return
	}
}

// abbreviate lists the first few names.
func abbreviate(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// compareIdentities warns if a destination's identity changed since the previous run, which
// suggests an unmounted volume.
func (n *newRun) compareIdentities(runs []Entry) {
	last := map[string]runstate.SinkID{}
	for _, r := range runs {
		if b := r.begun(); b != nil {
			for _, id := range b.Sinks {
				last[id.To] = id
			}
		}
	}
	for _, id := range n.begun.Sinks {
		if was, ok := last[id.To]; ok && was.Identity != id.Identity {
			n.engine.Log.Warn("the destination's ID has changed since the previous run; check that its volume is mounted",
				"destination", id.To, "identity", id.Identity, "was", was.Identity)
		}
	}
}
