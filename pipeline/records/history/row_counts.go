package history

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// countsSearched limits the manifests in one place, and the keys, in which PreviousCounts looks.
const countsSearched = 100

// PreviousCounts returns, for each of the given tables, the rows of the job's latest export that had any.
// A job's only table has the name "". A table without such an export is left out.
//
// It reads only the destinations: the manifests of the first, and the commit records, which outlast
// forget. last is the latest commit of an incremental job, or nil.
func (scanner *Scanner) PreviousCounts(ctx context.Context, p plan.Plan, tables []string, last *runstate.State) (map[string]int64, error) {
	s := &countSearch{Scanner: scanner, plan: p, sink: p.Sinks[0], tables: tables, latest: map[string]rowCount{}}
	if last != nil {
		s.add(publish.ExpectedManifests(last)(0))
	}

	err := s.searchManifests(ctx, s.sink)
	if err == nil {
		err = s.searchKeys(ctx)
	}
	if err == nil {
		err = s.searchOtherDirectories(ctx)
	}
	if err != nil {
		return nil, outcome.DestinationFailure(s.sink.To, err)
	}

	counts := map[string]int64{}
	for table, count := range s.latest {
		counts[table] = count.rows
	}
	return counts, nil
}

type rowCount struct {
	run  runstate.Token
	rows int64
}

// countSearch is one call of PreviousCounts.
type countSearch struct {
	*Scanner
	plan   plan.Plan
	sink   plan.Sink
	tables []string
	latest map[string]rowCount
}

// needs reports whether a run could be later than what is known for some table.
func (s *countSearch) needs(run runstate.Token) bool {
	return slices.ContainsFunc(s.tables, func(table string) bool { return run > s.latest[table].run })
}

// add takes the row counts of a manifest, if it describes a whole export of the job.
func (s *countSearch) add(m *publish.Manifest) {
	isWhole := m.Outcome == runstate.Done && !m.Rejects && m.Export == ""
	redoesIncrements := m.Position != "" && len(m.Supersedes) > 0 // its rows are those of several runs
	if !isWhole || redoesIncrements || !s.isOfJob(m) {
		return
	}

	counts := m.Tables
	if len(counts) == 0 {
		counts = []publish.ManifestTable{{Table: m.Table, Rows: m.Rows}}
	}
	for _, count := range counts {
		if count.Rows > 0 && m.Run > s.latest[count.Table].run {
			s.latest[count.Table] = rowCount{m.Run, count.Rows}
		}
	}
}

// isOfJob reports whether an export counts as the job's. Under another name it must have written the same
// file or directory, since a job without a name gets a new one with each source file.
func (s *countSearch) isOfJob(m *publish.Manifest) bool {
	relevance := PreviousOf(s.plan, m, s.sink.Place()).Relevance
	samePlace := s.plan.ManyTables() || m.SingleFile() == s.sink.Place().File
	return relevance == Own || relevance != Unrelated && samePlace
}

// searchManifests reads the latest manifests at a destination.
func (s *countSearch) searchManifests(ctx context.Context, at plan.Sink) error {
	err := s.Sinks.Peek(ctx, manifestPlace(at), func(sink *features.Sink) error {
		if sink.ManifestLister == nil {
			return nil
		}
		names, err := manifestNames(ctx, sink)
		if err != nil {
			return err
		}

		slices.SortFunc(names, func(a, b string) int { return cmp.Compare(runOfManifest(b), runOfManifest(a)) })
		for _, name := range names[:min(len(names), countsSearched)] {
			if !s.needs(runOfManifest(name)) {
				break
			}
			m, err := readManifest(ctx, sink, name)
			if err != nil {
				return err
			}
			if m != nil {
				s.add(m)
			}
		}
		return nil
	})
	return outcome.IgnoreAbsent(err)
}

// searchKeys reads the commit records of the job's latest keys.
func (s *countSearch) searchKeys(ctx context.Context) (err error) {
	type key struct {
		name  string
		again int
	}
	seen := map[key]bool{}

	visited := 0
	s.eachIndexed(ctx, &s.plan, func(r IndexedRun) bool {
		if !s.needs(r.Run) {
			return false
		}
		if k := (key{r.Key, r.Again}); !seen[k] {
			seen[k] = true
			err = s.readKey(ctx, r)
		}
		visited++
		return err == nil && visited < countsSearched
	})
	return err
}

// readKey reads the latest commit record of a run's key, if there is one.
func (s *countSearch) readKey(ctx context.Context, r IndexedRun) error {
	ledger, err := s.OpenLedger(ctx, s.plan.ForKey(r.Key).RowSinks(), true)
	defer ledger.Release()
	if err != nil {
		return err
	}

	// An error about the key itself only means that it was exported to other destinations.
	mark, err := ledger.Lookup(ctx, r.Key, r.Again)
	if err != nil && outcome.KeyFailure(err) == nil {
		return err
	}
	if mark != nil {
		s.add(publish.ExpectedManifests(mark.State())(0))
	}
	return nil
}

// searchOtherDirectories reads the manifests of a destination that has a directory for each key, date or
// run, unless the job's index has led to its exports. It takes the greatest names first.
func (s *countSearch) searchOtherDirectories(ctx context.Context) error {
	if s.sink.Template == "" || s.sink.ManifestTo != nil {
		return nil
	}

	remaining := countsSearched
	isComplete := func() bool {
		return !slices.ContainsFunc(s.tables, func(table string) bool { return s.latest[table].rows == 0 })
	}
	if isComplete() {
		return nil
	}

	err := s.eachDirectory(ctx, unexpanded(s.sink), countsSearched, func(dir plan.Sink) error {
		err := s.searchManifests(ctx, dir)
		remaining--
		if err == nil && (isComplete() || remaining == 0) {
			return errEnough
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
