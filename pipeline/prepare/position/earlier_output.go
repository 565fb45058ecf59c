package position

import (
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// earlierOutput is what an overwrite replaces.
type earlierOutput struct {
	exports    []*storedRun
	unrecorded [][]*publish.Manifest // by sink, those of the exports that have no commit record
	sequences  []history.Sequence    // the open sequences of the exports, besides the job's own

	doubtful []*storedRun // these would be kept, but may have the rows that are about to be exported

	lineage []*runstate.State // the commits that the job's position derives from, the latest first
	skipped []string          // the source files that an operator has skipped, and that stay so
}

// storedRun is a run at the job's destinations. gc prunes commit records and consumers may delete
// manifests, so either can describe it.
type storedRun struct {
	ownership.Export
	id          runstate.Token
	commit      *runstate.State     // nil if only manifests are left
	manifests   []*publish.Manifest // by sink, or nil
	incremental bool
	rows        map[string]int64 // by table, if it has any; a job's only table has the name ""
	sources     []string         // the source files of those rows
}

// recordedFiles lists the files of the exports that have a commit record.
func (e *earlierOutput) recordedFiles() (all []runstate.Superseded) {
	for _, x := range e.exports {
		if x.commit != nil {
			all = append(all, history.FilesOf(x.commit))
		}
	}
	return all
}

// rows returns the rows of each table that has any.
func (e *earlierOutput) rows() map[string]int64 {
	sums := map[string]int64{}
	for _, x := range e.exports {
		for table, rows := range x.rows {
			sums[table] += rows
		}
	}
	return sums
}

func (e *earlierOutput) totalRows() (total int64) {
	for _, rows := range e.rows() {
		total += rows
	}
	return total
}

// precedesStart returns an export that has no position, and so has rows from before the plan's start_from.
// It returns "" if there is none.
func (e *earlierOutput) precedesStart(p plan.Plan) runstate.Token {
	for _, x := range e.exports {
		if skipsFirstRows(p) && !x.incremental && len(x.rows) > 0 {
			return x.Run
		}
	}
	return ""
}

// findOutput scans the destinations for the job's output. It modifies nothing.
func (s *search) findOutput(ctx context.Context) (*earlierOutput, error) {
	commits, err := s.Ledger.Commits(ctx)
	if err != nil {
		return nil, err
	}
	sequences, err := s.Ledger.Sequences(ctx, commits)
	if err != nil {
		return nil, err
	}
	if _, err := s.list(ctx); err != nil {
		return nil, err
	}
	stored, err := s.storedRuns(ctx, commits)
	if err != nil {
		return nil, err
	}

	earlier := &earlierOutput{unrecorded: make([][]*publish.Manifest, len(s.Ledger.Open))}
	if s.own.holdsPosition() {
		earlier.lineage = commits.Lineage(s.own.Mark.Run)
	}
	owner := s.newOutputOwner(sequences, earlier.lineage)

	for _, x := range stored {
		switch owner.judge(x) {
		case replaceRun:
			earlier.add(x)
		case askForClaim:
			earlier.doubtful = append(earlier.doubtful, x)
		}
	}

	for _, q := range owner.others {
		inSequence := func(x *storedRun) bool { return x.commit != nil && x.commit.Begun.Sequence == q.Name }
		if slices.ContainsFunc(earlier.exports, inSequence) {
			earlier.sequences = append(earlier.sequences, q)
		}
	}
	return earlier, nil
}

func (e *earlierOutput) add(x *storedRun) {
	e.exports = append(e.exports, x)
	for sink, m := range x.manifests {
		if m != nil && x.commit == nil {
			e.unrecorded[sink] = append(e.unrecorded[sink], m)
		}
	}
}

// storedRuns returns the runs whose output has not been deleted, oldest first. It adds the job's exports
// that only the state records to commits.
func (j *Job) storedRuns(ctx context.Context, commits history.Commits) (all []*storedRun, _ error) {
	if _, err := j.Ledger.AddUnrecorded(ctx, j.Plan.Name, commits); err != nil {
		return nil, err
	}

	byID := map[runstate.Token]*storedRun{}
	for id, commit := range commits {
		byID[id] = runOfCommit(commit)
	}
	for i, sink := range j.Ledger.Plans {
		manifests, err := j.Ledger.Manifests(ctx, sink)
		if err != nil {
			return nil, err
		}
		for _, m := range manifests {
			if m.Rejects || m.SingleFile() != "" {
				continue
			}
			if byID[m.Run] == nil {
				byID[m.Run] = runOfManifest(m)
			}
			x := byID[m.Run]
			if x.manifests == nil {
				x.manifests = make([]*publish.Manifest, len(j.Ledger.Plans))
			}
			x.manifests[i] = m
		}
	}

	leftBehind := tablesLeftBehind(commits)
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		x := byID[id]
		if x.manifests == nil {
			deleted, err := j.deletedEverywhere(ctx, id)
			if err != nil {
				return nil, err
			}
			if deleted {
				x.sources = nil
				maps.DeleteFunc(x.rows, func(table string, _ int64) bool { return !leftBehind[id][table] })
			}
			if deleted && len(x.rows) == 0 {
				continue
			}
		}
		all = append(all, x)
	}
	return all, nil
}

// tablesLeftBehind returns, by replaced run, the tables that have kept their files because no run that
// replaced it has exported them.
func tablesLeftBehind(commits history.Commits) map[runstate.Token]map[string]bool {
	left := map[runstate.Token]map[string]bool{}
	for _, s := range commits {
		for _, old := range s.Begun.Supersedes {
			if left[old.Run] == nil && commits[old.Run] != nil {
				left[old.Run] = map[string]bool{}
				for _, stream := range commits[old.Run].Begun.Streams {
					left[old.Run][stream.Table] = true
				}
			}
			for _, stream := range s.Begun.Streams {
				delete(left[old.Run], stream.Table)
			}
		}
	}
	return left
}

func runOfCommit(commit *runstate.State) *storedRun {
	b := commit.Begun
	x := &storedRun{Export: ownership.Recorded(b), id: b.Run, commit: commit, incremental: b.Position != nil, rows: map[string]int64{}}
	for table, view := range history.Views(commit) {
		if view.Rows() > 0 {
			x.rows[table] = view.Rows()
		}
	}

	if len(x.rows) > 0 && x.Plan != nil && x.Plan.Source.Traits().Files {
		for _, r := range commit.Staged() {
			x.sources = append(x.sources, b.Splits[r.Split].Part)
		}
	}
	return x
}

func runOfManifest(m *publish.Manifest) *storedRun {
	x := &storedRun{Export: history.Describe(m), id: m.Run, incremental: m.Position != "", rows: map[string]int64{}}
	for _, t := range m.Tables {
		if t.Rows > 0 {
			x.rows[t.Table] = t.Rows
		}
	}

	if len(m.Tables) == 0 && m.Rows > 0 {
		x.rows[""] = m.Rows
		x.sources = m.Sources
	}
	return x
}
