package export

import (
	"context"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// removeReplacedManifests deletes the earlier manifests of the single files that a run without a key has
// replaced. An old manifest is what allows a file to be replaced, so
// this happens only after the run has ended. What a crash leaves is deleted by the next run.
func (c *command) removeReplacedManifests(ctx context.Context, r *outcome.Result) {
	p := c.req.Plan
	if c.req.Key != "" || r.Outcome != runstate.Done || r.Already {
		return
	}

	for i, s := range p.Of(r.State().Begun.Export()).Sinks {
		writesFiles := slices.ContainsFunc(p.SinksUnder(i), func(s plan.Sink) bool { return s.File })
		if s.Rejects || !writesFiles || s.ManifestTo != nil {
			continue
		}
		if err := c.removeManifestsAt(ctx, s, r.State()); err != nil {
			// The export is complete, and a stale manifest only names a file that has changed.
			r.Warn(message.Warnf("not_deleted", "could not delete the manifests that %s had before: %v", s.To, err))
		}
	}
}

// removeManifestsAt does the work of removeReplacedManifests for a single file, or for a root that holds
// the single files of many tables.
func (c *command) removeManifestsAt(ctx context.Context, s plan.Sink, state *runstate.State) error {
	ledger, err := c.OpenLedger(ctx, []plan.Sink{s}, false)
	defer ledger.Release()
	if err != nil || len(ledger.Open) == 0 || ledger.Open[0].Directory == nil {
		return err
	}

	sink, b := ledger.Open[0], state.Begun
	manifests, err := ledger.Manifests(ctx, s)
	i := slices.IndexFunc(manifests, func(m *publish.Manifest) bool { return m.Run == b.Run })
	if err != nil || i < 0 {
		return err
	}

	for _, old := range manifests {
		if !isObsolete(old, manifests[i]) {
			continue
		}

		// The run still has its commit record. The note tells that its manifest was not lost.
		if err := sinks.PutNote(ctx, sink, stage.ForgottenNote(old.Run), struct{}{}); err != nil {
			return err
		}
		if err := sink.Directory.Remove(ctx, runstate.ManifestName(old.Run)); err != nil {
			return err
		}
	}
	return nil
}

// isObsolete reports whether the run of manifest now has replaced every file that the manifest old lists.
// One without files, which an empty source leaves, must be of the same job.
func isObsolete(old, now *publish.Manifest) bool {
	if old.Run >= now.Run || !old.IsPlain() || old.Rejects || now.SingleFile() == "" {
		return false
	}
	if slices.ContainsFunc(history.TablesOf(old), func(t publish.ManifestTable) bool { return path.Clean(t.To) != "." }) {
		return false
	}
	if len(old.Artifacts) == 0 {
		return old.Job == now.Job && old.Origin == now.Origin
	}

	return !slices.ContainsFunc(old.Artifacts, func(a publish.ManifestArtifact) bool {
		return a.As == "" || !slices.ContainsFunc(now.Artifacts, func(b publish.ManifestArtifact) bool { return b.As == a.As })
	})
}
