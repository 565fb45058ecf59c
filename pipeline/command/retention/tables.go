package retention

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The parts of an export of many tables are its roots. Each holds the parts of its tables, which are
// deleted only with it. The root's forget note lists them, so they need none of their own.

// withTables completes the parts at a root. It leaves out the tables that belong under another root,
// and adds the runs of which an overwrite has left some tables.
func (f *retention) withTables(ctx context.Context, at *history.Site, parts []exportPart) ([]exportPart, error) {
	parts = slices.DeleteFunc(parts, func(p exportPart) bool {
		return history.OfTables(p.manifest) && (at.SetOf(p.manifest.Run) == nil || !at.Produces(p.manifest))
	})
	for _, set := range at.Sets {
		i := slices.IndexFunc(parts, func(p exportPart) bool { return p.manifest.Run == set.Run })
		if i < 0 {
			p, err := f.remainder(ctx, set)
			if err != nil {
				return nil, err
			} else if p != nil {
				parts = append(parts, *p)
			}
			continue
		}
		for _, site := range set.Members {
			p, err := f.tableAt(site, set.Run)
			if err != nil {
				return nil, err
			} else if p != nil {
				parts[i].tables = append(parts[i].tables, *p)
			}
		}
	}
	return parts, nil
}

// tableAt returns a run's part at a member, or nil if its directory is gone. Without a manifest, the
// part has the files that the root's records list.
func (f *retention) tableAt(at *history.Site, run runstate.Token) (*exportPart, error) {
	switch {
	case at.Err != nil:
		return nil, fmt.Errorf("%s: %w", at.At.To, at.Err)
	case !at.Exists():
		return nil, nil
	case at.Data.Directory == nil || at.Notes.Directory == nil:
		return nil, errCannotDelete
	}
	p := &exportPart{at: at, manifest: at.Manifests[run]}
	if p.manifest == nil {
		p.manifest = at.Expected(run)
	} else {
		p.undated = runstate.ManifestName(run)
	}
	f.authenticate(p)
	return p, nil
}

// remainder returns the part of a run that was overwritten while some of its tables had disappeared
// from the source, or nil. Those have kept their files.
func (f *retention) remainder(ctx context.Context, set *history.Set) (*exportPart, error) {
	root := set.Root
	if f.Commits[set.Run] == nil || len(set.Members) == 0 && len(f.successors[set.Run]) == 0 || !root.Deleted(ctx, set.Run) {
		return nil, nil
	}
	whole := exportPart{at: root, manifest: root.Expected(set.Run), superseded: true}
	if !f.concerns(whole.manifest) || !slices.ContainsFunc(f.sinks, whole.isAt) || !root.Produces(whole.manifest) {
		return nil, nil
	}
	m := *whole.manifest
	m.Rows = 0
	m.Bytes = 0
	m.Artifacts = nil
	m.Tables = nil
	left := map[string]bool{}
	for _, at := range append([]*history.Site{root}, set.Members...) {
		if at.Err == nil && at.Manifests[set.Run] == nil && !at.File && at != root {
			continue
		}
		p, err := f.tableAt(at, set.Run)
		if err == nil && p != nil && at.Manifests[set.Run] == nil {
			p.manifest, err = f.unreplaced(ctx, *p)
		}
		if err != nil {
			return nil, err
		} else if p == nil || len(history.TablesOf(p.manifest)) == 0 {
			continue
		}
		for _, t := range history.TablesOf(p.manifest) {
			left[t.Table] = true
			m.Rows += t.Rows
			m.Bytes += t.Bytes
		}
		if at == root {
			m.Artifacts = p.manifest.Artifacts
		} else {
			whole.tables = append(whole.tables, *p)
		}
	}
	if len(left) == 0 {
		return nil, nil
	}
	m.Tables = slices.DeleteFunc(slices.Clone(whole.manifest.Tables), func(t publish.ManifestTable) bool { return !left[t.Table] })
	text, err := json.Marshal(m)
	whole.manifest, whole.note = &m, history.NewForgetNote(root.At.To, text)
	return &whole, err
}

// unreplaced returns a part's manifest with only the single files that exist although the runs that
// overwrote it lack their tables. An overwrite deletes the manifest that they shared with other files.
func (f *retention) unreplaced(ctx context.Context, p exportPart) (*publish.Manifest, error) {
	m := *p.manifest
	m.Table = ""
	m.Tables = nil
	m.Artifacts = nil
	for _, t := range history.TablesOf(p.manifest) {
		if t.To != "." || len(t.Artifacts) != 1 || slices.ContainsFunc(f.successors[m.Run], func(has map[string]bool) bool { return has[t.Table] }) {
			continue
		}
		same, err := f.same(ctx, p, t.Artifacts[0])
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, stage.ErrForeign) {
			return nil, err
		} else if same && !listedElsewhere(p.at, t.Artifacts[0]) {
			m.Tables, m.Artifacts = append(m.Tables, t), append(m.Artifacts, t.Artifacts[0])
		}
	}
	return &m, nil
}

// listedElsewhere reports whether any manifest at a site has a single file with this content.
func listedElsewhere(at *history.Site, a publish.ManifestArtifact) bool {
	for _, m := range at.Manifests {
		if slices.ContainsFunc(m.Artifacts, func(o publish.ManifestArtifact) bool { return o.As == a.As && o.Digest == a.Digest }) {
			return true
		}
	}
	return false
}

// successorsOf returns the tables of each run that has overwritten another, by the run that it overwrote.
func successorsOf(commits map[runstate.Token]*runstate.State) map[runstate.Token][]map[string]bool {
	successors := map[runstate.Token][]map[string]bool{}
	for _, state := range commits {
		if len(state.Begun.Supersedes) == 0 {
			continue
		}
		tables := map[string]bool{}
		for _, stream := range state.Begun.Streams {
			tables[stream.Table] = true
		}
		for _, old := range state.Begun.Supersedes {
			successors[old.Run] = append(successors[old.Run], tables)
		}
	}
	return successors
}

// removeTables deletes the tables of a root's part, each after its own manifest, and reports whether all are gone.
func (f *retention) removeTables(ctx context.Context, s *Export, root exportPart) (all bool, err error) {
	all = true
	for _, p := range root.tables {
		if err := removeManifests(ctx, []exportPart{p}); err != nil {
			return false, err
		}
		gone, err := f.removePart(ctx, s, p)
		if err != nil {
			return false, err
		}
		all = all && gone
	}
	return all, nil
}
