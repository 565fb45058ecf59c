package export

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// earlierExports scans the destinations, and adds the exports that only the state knows.
func (n *positioner) earlierExports(ctx context.Context) (earlier earlierExports, err error) {
	commits, err := history.ReadCommits(ctx, n.rowSinks)
	if err != nil {
		return earlier, err
	}
	if err := n.addSequences(ctx, &earlier, commits); err != nil {
		return earlier, err
	}
	manifests, err := n.unrecordedManifests(ctx, commits)
	if err != nil {
		return earlier, err
	}
	if err := n.addJournals(commits, manifests); err != nil {
		return earlier, err
	}
	for _, s := range slices.Backward(commits.NewestFirst()) {
		if err := n.addExport(ctx, &earlier, commits, s); err != nil {
			return earlier, err
		}
	}
	for run, m := range manifests {
		if commits[run] == nil && n.mayOwnManifest(m) {
			if earlier.startUsed = earlier.startUsed || m.StartFrom != "" && m.StartFrom == n.request.Plan.Incremental.Start; m.Rows > 0 || m.Position != "" {
				earlier.unknown = append(earlier.unknown, cmp.Or(m.Export, m.Run))
			}
			if m.Position != "" {
				earlier.elsewhere = max(earlier.elsewhere, cmp.Or(m.Export, m.Run))
			}
		}
	}
	return earlier, nil
}

func (n *positioner) addSequences(ctx context.Context, earlier *earlierExports, commits history.Commits) error {
	sequences, err := commits.Sequences(ctx, n.rowSinks)
	if err != nil {
		return err
	}
	for _, q := range sequences {
		last := q.Mark.State().Begun
		related := n.mayOwn(last)
		for _, s := range commits.Lineage(last.Run) {
			if !related && err == nil {
				related, err = n.sharesFile(ctx, s.Begun.Position.Files)
			}
		}
		if related {
			earlier.sequences = append(earlier.sequences, q)
			earlier.startUsed = earlier.startUsed || last.Position.Start != "" && last.Position.Start == n.request.Plan.Incremental.Start
		}
	}
	return err
}

// addExport adds an export that is not incremental, given its last commit.
func (n *positioner) addExport(ctx context.Context, earlier *earlierExports, commits history.Commits, s *runstate.State) error {
	b := s.Begun
	if b.Position != nil || s.Totals().Rows == 0 || b.Chain != nil && commits.Links(b.Export())[0] != s {
		return nil
	}
	var files []runstate.SourceFile
	for _, f := range n.filesOf(b) {
		files = append(files, f.SourceFile)
	}
	if shared, err := n.sharesFile(ctx, files); err != nil || !shared && !n.mayOwn(b) {
		return err
	}
	k := kinshipOf(n.request.Plan, b)
	if intact, err := n.intact(ctx, s); !intact || err != nil {
		return err
	}
	if s.Final() && len(s.Lost()) == 0 && (k.job || k.filter) {
		earlier.complete = append(earlier.complete, s)
	} else {
		earlier.unknown = append(earlier.unknown, b.Export())
	}
	return nil
}

// intact reports whether every sink still has an export that is not incremental, and warns if not.
func (n *positioner) intact(ctx context.Context, s *runstate.State) (bool, error) {
	if s.Begun.MarkKey() == "" {
		return true, nil
	}
	output, err := n.outputOf(ctx, s)
	if output.Loss != "" && err == nil {
		n.exporter.Log.Warn(fmt.Sprintf("destination %s %s, so the source of an earlier export does not count as exported", n.request.Plan.RowSinks()[output.Sink].To, output.Loss),
			"run", s.Begun.Export(), "key", s.Begun.Key)
	}
	return output.Loss == "", err
}

// mayOwn reports whether a run has the job's name, source or cursor column. A run with another
// value of a variable in its source has not.
func (n *positioner) mayOwn(b *runstate.Begun) bool {
	p := n.request.Plan
	k := kinshipOf(p, b)
	if k.otherValue && !k.source && sourceSequence(k.then) != sourceSequence(p.Of(b.Export())) {
		return false
	}
	if k.otherTables && b.Job != p.Name { // checkFirstCopy looks at each table
		return false
	}
	cursor := b.Position != nil && b.Position.Cursor != "" && b.Position.Cursor == cursorOf(p) && p.Incremental.Start == ""
	return b.Job == p.Name || b.Origin == p.Origin && p.Origin != "" || k.source || cursor
}

// mayOwnManifest is mayOwn for an export whose commit record is not at these destinations. A manifest
// has no digests of its source files, so a base name is all that shows a moved one.
func (n *positioner) mayOwnManifest(m *publish.Manifest) bool {
	p := n.request.Plan
	for _, name := range m.Sources {
		mayHaveMoved := m.Position != "" && len(n.listedByName()[path.Base(name)]) > 0
		if mayHaveMoved || n.isListed(name) {
			return true
		}
	}
	cursor := cursorOf(p) != "" && p.Incremental.Start == "" && strings.HasPrefix(m.Position, cursorOf(p)+" ")
	return m.Job == p.Name || m.Origin == p.Origin || cursor
}

// sharesFile reports whether the source has one of files, by path or else by base name and digest.
func (n *positioner) sharesFile(ctx context.Context, files []runstate.SourceFile) (bool, error) {
	if _, err := n.list(ctx); err != nil {
		return false, err
	}
	for _, then := range files {
		for _, now := range n.listedByName()[path.Base(then.Path)] {
			if now.Path == then.Path {
				return true, nil
			}
			if now.Bytes == then.Bytes && then.Digest != "" {
				if same, err := n.hasDigest(ctx, now, then.Digest); same || err != nil {
					return same, err
				}
			}
		}
	}
	return false, nil
}

// unrecordedManifests returns the manifests at the row sinks whose runs are not among commits.
func (n *positioner) unrecordedManifests(ctx context.Context, commits history.Commits) (map[runstate.Token]*publish.Manifest, error) {
	unrecorded := map[runstate.Token]*publish.Manifest{}
	for _, s := range n.request.Plan.RowSinks() {
		manifests, err := n.exporter.manifestsAt(ctx, s)
		if err != nil {
			return nil, err
		}
		for _, m := range manifests {
			if commits[m.Run] == nil && !m.Rejects {
				unrecorded[m.Run] = m
			}
		}
	}
	_, err := n.list(ctx)
	return unrecorded, err
}

// addJournals adds to commits the job's exports that had no commit record, or still have a manifest.
// Any other export whose record is gone was lost with it.
func (n *positioner) addJournals(commits history.Commits, manifests map[runstate.Token]*publish.Manifest) error {
	runs, err := n.exporter.Store.Runs(n.request.Plan.Name)
	for _, r := range runs {
		b := r.Begun()
		if b == nil || b.Position != nil || r.View.State.Decision == runstate.Abort ||
			!slices.ContainsFunc(n.rowSinks, func(s *features.Sink) bool { return history.Wrote(b, s) }) {
			continue
		}
		if r.Open() {
			return outcome.Failf(outcome.Incomplete, n.exporter.Command("resume %s", b.Export()), "run %s must be finished or abandoned before the job can become incremental", b.Export())
		}
		if b.MarkKey() == "" || manifests[b.Run] != nil || commits[b.Run] != nil {
			commits[b.Run] = r.View.State
		}
	}
	return err
}
