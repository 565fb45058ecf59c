package findings

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Unreplaced returns the destinations that a committed run was meant to replace, but has left alone
// because it had no rows.
func Unreplaced(s *runstate.State) (left []plan.Sink) {
	if s.Undone() || s.Begun.Position != nil || s.Totals().Rows > 0 {
		return nil
	}

	written := map[int]bool{}
	for h := range s.Kept() {
		written[h.Sink] = true
	}

	p, _ := outcome.PlanOf(s) // an unreadable plan has no sinks
	for i, sink := range p.Sinks {
		replacesFiles := sink.Replace == plan.ReplaceOurs
		replacesRows := sink.Records != nil && sink.Records.Replaces
		replaces := replacesFiles || replacesRows
		if replaces && !written[i] && sink.Tables == "" {
			left = append(left, sink)
		}
	}

	return left
}

// KeptRows returns a finding if a run without rows has left old rows in destinations that it was
// meant to replace. It returns none if the job, p, accepts that with on_empty: skip.
func KeptRows(ctx context.Context, scanner *history.Scanner, p plan.Plan, s *runstate.State) []health.Finding {
	if p.AcceptsEmpty {
		return nil
	}

	f := health.Finding{Kind: health.KeptRows}
	var places []string
	for _, sink := range Unreplaced(s) {
		if !hasOldRows(ctx, scanner, sink) {
			continue
		}
		places = append(places, sink.To)

		// If each key replaces only its own rows or path, no later key replaces the old rows, so
		// the finding belongs to this key.
		hasOwnPath := sink.Template != "" && !template.SharedByKeys(sink.Template, s.Begun.Key)
		replacesPerKey := sink.Scoped() || hasOwnPath
		if replacesPerKey && s.Begun.Key != "" {
			f.Keys = []string{s.Begun.Key}
		}
	}
	if places == nil {
		return nil
	}

	f.Count = int64(len(places))
	f.Cause = "the source had no rows, so the old rows were kept in " + outcome.Abbreviate(places)
	f.Remedy = "To remove them, repeat the command with --on-empty write. If they should always stay, set --on-empty skip (on_empty: skip)"
	return []health.Finding{f}
}

// hasOldRows reports whether a destination has rows that a replace would remove. It also returns
// true if that cannot be determined.
func hasOldRows(ctx context.Context, scanner *history.Scanner, s plan.Sink) bool {
	ledger, err := scanner.OpenLedger(ctx, []plan.Sink{s}, true)
	defer ledger.Release()
	if err != nil {
		return true
	}
	if len(ledger.Open) == 0 {
		return false
	}

	if s.File {
		manifests, err := ledger.Manifests(ctx, s)
		return err != nil || lastWriteHasRows(manifests, s.Place().File)
	}

	table := ledger.Open[0]
	if table.IsDropped() {
		return false
	}
	if table.Replaceable == nil {
		return true
	}
	rows, err := table.Replaceable.ReplaceableRows(ctx, 1)
	return rows > 0 || err != nil
}

// lastWriteHasRows reports whether the latest run that published the named file exported any rows.
// Run IDs sort by time.
func lastWriteHasRows(manifests []*publish.Manifest, file string) bool {
	last := &publish.Manifest{}
	for _, m := range manifests {
		if m.Run > last.Run && slices.ContainsFunc(m.Artifacts, func(a publish.ManifestArtifact) bool { return a.As == file }) {
			last = m
		}
	}
	return last.Rows > 0
}
