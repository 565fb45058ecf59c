package verify

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// replacement is a run that has removed the rows in its scope from a table.
type replacement struct {
	run   runstate.Token
	scope scope.Scope
}

// scopeOf returns the rows that a run has replaced, which are the whole table without replace_where.
func scopeOf(m *publish.Manifest) scope.Scope {
	parsed, _ := scope.Parse(m.ReplaceWhere) // an invalid condition counts as the whole table
	return parsed
}

// replacements returns the replaces that a table has committed and not lost, under any job or key.
// Call it before findLosses, which drops the manifest of an overwritten replace although that has
// still removed rows.
func (v *verifier) replacements(ctx context.Context, s *history.Site) (all []replacement, _ error) {
	if s.Records == nil || s.Data == nil {
		return nil, nil
	}

	for _, run := range slices.Sorted(maps.Keys(s.Manifests)) {
		m := s.Manifests[run]
		if len(m.Artifacts) == 0 {
			continue
		}
		isReplace := m.ReplaceWhere != "" || v.replacesAll(s, run)
		if !isReplace {
			continue
		}

		state, err := s.State(ctx, run)
		if err != nil {
			return nil, err
		}
		if state == history.Present {
			all = append(all, replacement{run, scopeOf(m)})
		}
	}
	return all, nil
}

// replacesAll reports whether a run's plan replaces the whole table at a site.
func (v *verifier) replacesAll(s *history.Site, run runstate.Token) bool {
	state, i := s.Commit(run)
	if state == nil {
		return false
	}
	p, _ := outcome.PlanOf(state) // an unreadable plan has no sinks
	return i < len(p.Sinks) && p.Sinks[i].ReplacesAll()
}

// skipReplaced reports whether a later replace has removed all of an export's rows. If one may have
// removed some, it sets x.overlapped.
func (v *verifier) skipReplaced(x *exportCheck, all []replacement) bool {
	m := x.last()
	own := scopeOf(m)
	for _, r := range all {
		switch {
		case r.run <= x.Run || !r.scope.Overlaps(own): // it is not later, or concerns other rows
		case r.run > m.Run && r.scope.Covers(own): // it follows the export's last commit
			v.Replaced = append(v.Replaced, ReplacedExport{Run: x.Run, Key: x.Key, To: x.site.At.To, By: r.run})
			v.note("exports whose rows a later replace has removed from %s were skipped", x.To)
			return true
		default:
			x.overlapped = true
		}
	}
	return false
}

// hasFiles reports whether a table consists of files, and has not removed any of an export's.
func hasFiles(ctx context.Context, locator stage.FileLocator, x *exportCheck) bool {
	return locator != nil && !slices.ContainsFunc(x.artifacts, func(a publish.ManifestArtifact) bool {
		_, _, err := locator.Locate(ctx, a.Final())
		return errors.Is(err, stage.ErrUnverifiable) // checkFiles reports other errors
	})
}
