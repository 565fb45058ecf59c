package position

import (
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// earlierOutput is what an overwrite replaces.
type earlierOutput struct {
	exports    []*history.Run
	unrecorded [][]*publish.Manifest // by sink, those of the exports that have no commit record
	sequences  []history.Sequence    // the open sequences of the exports, besides the job's own

	doubtful []*history.Run // these would be kept, but may have the rows that are about to be exported

	lineage []*runstate.State // the commits that the job's position derives from, the latest first
	skipped []string          // the source files that an operator has skipped, and that stay so
}

// recordedFiles lists the files of the exports that have a commit record.
func (e *earlierOutput) recordedFiles() (all []runstate.Superseded) {
	for _, x := range e.exports {
		if x.Commit != nil {
			all = append(all, history.FilesOf(x.Commit))
		}
	}
	return all
}

// rows returns the rows of each table that has any.
func (e *earlierOutput) rows() map[string]int64 {
	sums := map[string]int64{}
	for _, x := range e.exports {
		for table, rows := range x.Rows {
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
		if skipsFirstRows(p) && !x.Incremental && len(x.Rows) > 0 {
			return x.Run
		}
	}
	return ""
}

// findOutput scans the destinations for the job's output. It modifies nothing.
func (s *search) findOutput(ctx context.Context) (*earlierOutput, error) {
	past, err := s.Ledger.Past(ctx, s.Plan.Name)
	if err != nil {
		return nil, err
	}
	if _, err := s.list(ctx); err != nil {
		return nil, err
	}
	stored, err := s.remainingRuns(ctx, past)
	if err != nil {
		return nil, err
	}

	earlier := &earlierOutput{unrecorded: make([][]*publish.Manifest, len(s.Ledger.Open))}
	if s.own.holdsPosition() {
		earlier.lineage = past.Commits.Lineage(s.own.Mark.Run)
	}
	owner := s.newOutputOwner(past.Sequences, earlier.lineage)

	for _, x := range stored {
		switch owner.judge(x) {
		case replaceRun:
			earlier.add(x)
		case askForClaim:
			earlier.doubtful = append(earlier.doubtful, x)
		}
	}

	for _, q := range owner.others {
		inSequence := func(x *history.Run) bool { return x.Commit != nil && x.Commit.Begun.Sequence == q.Name }
		if slices.ContainsFunc(earlier.exports, inSequence) {
			earlier.sequences = append(earlier.sequences, q)
		}
	}
	return earlier, nil
}

func (e *earlierOutput) add(x *history.Run) {
	e.exports = append(e.exports, x)
	for sink, m := range x.Manifests {
		if m != nil && x.Commit == nil {
			e.unrecorded[sink] = append(e.unrecorded[sink], m)
		}
	}
}

// remainingRuns returns the runs whose output has not been deleted, oldest first.
func (j *Job) remainingRuns(ctx context.Context, past history.Past) (all []*history.Run, _ error) {
	isSingleFile := func(m *publish.Manifest) bool { return m != nil && m.SingleFile() != "" }
	leftBehind := tablesLeftBehind(past.Commits)
	for _, x := range past.Runs {
		if x.Commit == nil && slices.ContainsFunc(x.Manifests, isSingleFile) {
			continue // it only shares the directory
		}

		if x.Manifests == nil {
			deleted, err := j.deletedEverywhere(ctx, x.ID)
			if err != nil {
				return nil, err
			}
			if deleted {
				x.Files = nil
				maps.DeleteFunc(x.Rows, func(table string, _ int64) bool { return !leftBehind[x.ID][table] })
			}
			if deleted && len(x.Rows) == 0 {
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
