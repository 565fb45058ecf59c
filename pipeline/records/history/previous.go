package history

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// These bound the cost of Scanner.Previous.
const (
	manifestsSearched = 32 // manifests in one directory
	siblingsSearched  = 8  // directories of other keys or dates, and listings to find them
)

// Relevance is how much an earlier export says about a job's next one.
type Relevance int

// The degrees of relevance, from the lowest.
const (
	Unrelated  Relevance = iota // another job's export, in the same directory or partitioned table
	Unnamed                     // both job names were generated, so it may be the same job with another file
	SameSource                  // a related export under another name
	Own                         // an export with the job's name, as in its state, or one that the job claims
)

// Previous is an earlier export with files.
type Previous struct {
	Manifest  *publish.Manifest
	At        stage.Place // the directory of its files, if that is known
	Relevance Relevance
}

// PreviousOf describes the export whose manifest is m and whose files are at a place, and rates its
// relevance to the job of p.
func PreviousOf(p plan.Plan, m *publish.Manifest, at stage.Place) *Previous {
	x := &Previous{Manifest: m, At: at}
	verdict := ownership.Job{Plan: &p}.Classify(Describe(m, at.To))
	switch {
	case verdict.Relation == ownership.Own || m.Job == p.Name:
		x.Relevance = Own
	case verdict.Relation == ownership.Related:
		x.Relevance = SameSource
	case verdict.BothUnnamed:
		x.Relevance = Unnamed
	}
	return x
}

// Previous returns the export that a new run of p follows at one of its directories, or nil. Of the
// exports with files in the sink's format, it chooses the latest among the most relevant. Unless the
// directory has one of the job's own exports, it also looks in the directories of a few other keys
// or dates, the greatest names first. After an error it returns the best export found so far.
func (scanner *Scanner) Previous(ctx context.Context, p plan.Plan, s plan.Sink) (best *Previous, err error) {
	best, err = scanner.latestIn(ctx, p, s, nil, true)
	enough := func() bool { return best != nil && best.Relevance == Own }
	if err != nil || enough() || s.Template == "" || s.ManifestTo != nil {
		return best, err
	}

	// Readers treat name=value directories as partitions of one table, so other jobs' exports matter
	// there. Directories with other names may each hold a separate table.
	template, remaining := unexpanded(s), siblingsSearched
	oneTable := strings.Contains(strings.TrimPrefix(s.Template, s.Root().To), "=")
	err = scanner.eachDirectory(ctx, template, siblingsSearched, func(sibling plan.Sink) (err error) {
		if sibling.Place().To == s.Place().To {
			return nil
		}
		best, err = scanner.latestIn(ctx, p, sibling, best, oneTable)
		remaining--
		if err == nil && (enough() || remaining == 0) {
			return errEnough
		}
		return err
	})
	return best, outcome.IgnoreAbsent(err)
}

// latestIn returns the latest of a directory's most relevant exports if it is more relevant than
// best, and otherwise best, which may be nil. It considers other jobs' exports only if others is
// set.
func (scanner *Scanner) latestIn(ctx context.Context, p plan.Plan, s plan.Sink, best *Previous, others bool) (*Previous, error) {
	at := manifestPlace(s)
	at.Passive = true
	sink, err := scanner.Sinks.Open(ctx, at, false)
	if err != nil {
		return best, nil // the directory is new, or opening it for the run reports the error
	}
	defer sink.Close() // read-only
	if sink.Remover == nil {
		return best, nil
	}

	names, err := latestManifests(ctx, sink.Remover)
	for _, name := range names {
		m, err := readManifest(ctx, sink, name)
		if err != nil {
			return best, err
		}
		if m == nil || !HasFilesFor(m, s) {
			continue
		}

		// Another job's export matters only if its files will be mixed with the new files.
		x := PreviousOf(p, m, s.Place())
		mixed := others && !s.File && !s.Named() && m.Artifacts[0].As == "" && s.ManifestTo == nil
		matters := mixed || x.Relevance >= SameSource
		isBetter := best == nil || x.Relevance > best.Relevance
		if matters && isBetter {
			best = x
		}
		if x.Relevance == Own {
			break
		}
	}
	return best, outcome.IgnoreAbsent(err)
}

// HasFilesFor reports whether a manifest lists files of rows in a sink's format.
func HasFilesFor(m *publish.Manifest, s plan.Sink) bool {
	formatOf := func(name string) string { return format.Extension(strings.TrimSuffix(name, pgp.Extension)) }
	return !m.Rejects && len(m.Artifacts) > 0 && formatOf(m.Artifacts[0].Name) == formatOf("."+s.Ext)
}

// latestManifests returns the names of up to manifestsSearched manifests, newest first.
func latestManifests(ctx context.Context, at stage.Remover) ([]string, error) {
	names, err := at.Manifests(ctx)
	if err != nil {
		return nil, err
	}

	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, stage.Hidden) })
	slices.Sort(names)
	slices.Reverse(names)
	names = names[:min(len(names), manifestsSearched)]

	// Run IDs have a resolution of one second, so modification times order the runs of the last
	// second. The other names have the zero time, and keep their order.
	began := func(name string) time.Time {
		run, _ := runstate.ParseManifestName(name) // Manifests has checked the name
		return run.Began()
	}
	modified := map[string]time.Time{}
	for _, name := range names {
		if len(names) > 1 && began(name).Equal(began(names[0])) {
			f, _ := at.File(ctx, name) // reading the manifest reports the error
			modified[name] = f.ModTime
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return modified[b].Compare(modified[a]) })
	return names, nil
}
