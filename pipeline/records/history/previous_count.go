package history

import (
	"context"
	"iter"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// PreviousCounts returns, for each of the given tables, the rows of the job's latest export that had any,
// wherever that was written. A job's only table has the name "". A table without such an export is left
// out. last is the job's latest commit at its destinations, or nil.
//
// It fails if a record that may be that export's cannot be read.
func (scanner *Scanner) PreviousCounts(ctx context.Context, p plan.Plan, tables []string, last *runstate.State) (map[string]int64, error) {
	s := p.Sinks[0]
	recent := readAll("", scanner.journaled(p.Name, last), scanner.storedManifests(ctx, s, nil), scanner.indexed(ctx, p))

	// A consumer may have taken every manifest, and an unnamed job may have another index every night.
	places := []Exported{scanner.withSiblings(ctx, s, recent)}
	if isUnnamed(p.Identity) {
		places = append(places, readAll("", scanner.allCommits(ctx, s)))
	}

	counts := map[string]int64{}
	for _, exports := range places {
		for x, err := range exports {
			if err != nil {
				return nil, outcome.Failf(outcome.Unavailable, nil, "find previous_count in %s: %w", s.To, err).Because(cause.Records)
			}
			if countsFor(p, x) {
				addCounts(counts, x.Manifest, tables)
			}
			if len(counts) == len(tables) {
				return counts, nil
			}
		}
	}
	return counts, nil
}

// countsFor reports whether an export is a whole one of the job. The job is its name, if the user has
// given one, and otherwise its destination as typed.
func countsFor(p plan.Plan, x Found) bool {
	redoesIncrements := x.Position != "" && len(x.Supersedes) > 0 // its rows are those of several runs
	if x.Outcome != runstate.Done || x.Rejects || x.Export != "" || redoesIncrements {
		return false
	}

	s := unexpanded(p.Sinks[0])
	file := template.ExpandKey(plan.ExpandRun(s.Place().File, x.Run), x.Key)
	isAtDestination := p.ManyTables() || x.SingleFile() == file

	switch PreviousOf(p, x.Manifest, x.At).Relevance {
	case Own:
		_, isSameDirectory := Match(s, x.At.To, x.Key, x.Run)
		return !p.NamedByFile || x.Origin == p.Origin || isSameDirectory
	case Unrelated:
		return false
	}
	return isAtDestination
}

// addCounts adds the rows of a manifest's tables, unless counts has a later number.
func addCounts(counts map[string]int64, m *publish.Manifest, wanted []string) {
	tables := m.Tables
	if len(tables) == 0 {
		tables = []publish.ManifestTable{{Table: m.Table, Rows: m.Rows}}
	}

	for _, t := range tables {
		if t.Rows > 0 && counts[t.Table] == 0 && slices.Contains(wanted, t.Table) {
			counts[t.Table] = t.Rows
		}
	}
}

// allCommits lists every commit record at a destination. It reads them all at once.
func (scanner *Scanner) allCommits(ctx context.Context, s plan.Sink) iter.Seq[unread] {
	return func(yield func(unread) bool) {
		var commits Commits
		err := scanner.Sinks.Peek(ctx, sitePlace(s, true), func(sink *features.Sink) (err error) {
			commits, err = readCommits(ctx, []*features.Sink{sink})
			return err
		})
		if outcome.IgnoreAbsent(err) != nil && !yield(failed(err)) {
			return
		}

		for _, commit := range commits.NewestFirst() {
			if !yield(unread{commit.Begun.Run, func() (Found, error) { return foundOf(commit), nil }}) {
				return
			}
		}
	}
}
