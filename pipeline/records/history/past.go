package history

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Past is everything that some destinations have received, from any job.
type Past struct {
	Commits   Commits    // the commit records, and the journals of the job's exports that have none
	Sequences []Sequence // the positions, the most recently used first
	Runs      []*Run     // oldest first
}

// Run is one committed run. gc prunes commit records and consumers may delete manifests, so either can
// describe it.
type Run struct {
	ownership.Export
	ID          runstate.Token
	Commit      *runstate.State     // nil if only manifests are left
	Manifests   []*publish.Manifest // by sink, of which any may be nil; empty if none is left
	Incremental bool
	StartFrom   string           // the starting position of an incremental run's job
	Rows        map[string]int64 // by table, if it has any; a job's only table has the name ""
	Files       []string         // the source files of those rows
}

// Past reads all records of the ledger's sinks, for a job that has no position or is about to replace
// its output. It fails if one of the job's runs without a position may yet commit.
func (l *Ledger) Past(ctx context.Context, job string) (past Past, err error) {
	past.Commits, err = l.Commits(ctx)
	if err != nil {
		return past, err
	}
	past.Sequences, err = l.sequencesIn(ctx, past.Commits)
	if err != nil {
		return past, err
	}

	manifests, err := l.manifestsByRun(ctx)
	if err != nil {
		return past, err
	}
	if err := l.addJournaled(job, past.Commits, manifests); err != nil {
		return past, err
	}

	for id, commit := range past.Commits {
		past.Runs = append(past.Runs, runOfCommit(commit, manifests[id]))
	}
	for id, bySink := range manifests {
		if past.Commits[id] == nil {
			past.Runs = append(past.Runs, runOfManifests(bySink))
		}
	}
	slices.SortFunc(past.Runs, func(a, b *Run) int { return cmp.Compare(a.ID, b.ID) })
	return past, nil
}

// manifestsByRun returns each run's manifests of rows, indexed like the ledger's sinks.
func (l *Ledger) manifestsByRun(ctx context.Context) (map[runstate.Token][]*publish.Manifest, error) {
	byRun := map[runstate.Token][]*publish.Manifest{}
	for i, s := range l.Plans {
		stored, err := l.Manifests(ctx, s)
		if err != nil {
			return nil, err
		}

		for _, m := range stored {
			if m.Rejects {
				continue
			}
			if byRun[m.Run] == nil {
				byRun[m.Run] = make([]*publish.Manifest, len(l.Plans))
			}
			byRun[m.Run][i] = m
		}
	}
	return byRun, nil
}

// addJournaled adds to commits the job's exports without a position that never had a commit record, or
// that still have a manifest. Any other export whose record is gone was lost together with the record.
func (l *Ledger) addJournaled(job string, commits Commits, manifests map[runstate.Token][]*publish.Manifest) error {
	runs, err := l.Store.Runs(job)
	for _, r := range runs {
		b := r.Begun()
		wrote := func(sink *features.Sink) bool { return Wrote(b, sink) }
		if b == nil || b.Position != nil || r.View.State.Decision == runstate.Abort || !slices.ContainsFunc(l.Open, wrote) {
			continue
		}

		if r.Open() {
			return outcome.Failf(outcome.Incomplete, l.Command("resume %s", b.Export()),
				"run %s must be finished or abandoned before the job can become incremental", b.Export()).Because(cause.EarlierRun)
		}
		if b.MarkKey() == "" || manifests[b.Run] != nil || commits[b.Run] != nil {
			commits[b.Run] = r.View.State
		}
	}
	return err
}

func runOfCommit(commit *runstate.State, manifests []*publish.Manifest) *Run {
	b := commit.Begun
	x := &Run{Export: ownership.Recorded(b), ID: b.Run, Commit: commit, Manifests: manifests, Rows: map[string]int64{}}
	if b.Position != nil {
		x.Incremental, x.StartFrom = true, b.Position.Start
	}

	for table, view := range Views(commit) {
		if view.Rows() > 0 {
			x.Rows[table] = view.Rows()
		}
	}
	if len(x.Rows) > 0 && x.Plan != nil && x.Plan.Source.Traits().Files {
		for _, r := range commit.Staged() {
			x.Files = append(x.Files, b.Splits[r.Split].Part)
		}
	}
	return x
}

func runOfManifests(bySink []*publish.Manifest) *Run {
	m := cmp.Or(bySink...)
	x := &Run{Export: Describe(m), ID: m.Run, Manifests: bySink, Rows: map[string]int64{}}
	x.Incremental, x.StartFrom = m.Position != "", m.StartFrom

	for _, t := range m.Tables {
		if t.Rows > 0 {
			x.Rows[t.Table] = t.Rows
		}
	}
	if len(m.Tables) == 0 && m.Rows > 0 {
		x.Rows[""] = m.Rows
		x.Files = m.Sources
	}
	return x
}
