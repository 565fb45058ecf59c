package position

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// redo makes the run replace every commit that has rows of the given files, for --redo-file. The
// output of those commits may hold the rows of other files too, so redo returns the paths of all
// files that must be exported again.
func (a *amendment) redo(ctx context.Context, at history.Position, paths []string) ([]string, error) {
	commits, err := a.Ledger.Commits(ctx)
	if err != nil || a.Previous == nil {
		return paths, err
	}

	lineage := commits.Lineage(a.Previous.Begun.Run)
	read, skipped := a.filesRead(lineage, at)

	// paths grows during the loop: replacing a commit adds its other files, which may in turn have
	// rows in further commits.
	replaced := map[runstate.Token]bool{}
	paths = slices.Clone(paths)
	for i := 0; i < len(paths); i++ {
		for _, s := range lineage {
			if replaced[s.Begun.Run] || !slices.Contains(read[s.Begun.Run], paths[i]) {
				continue
			}
			replaced[s.Begun.Run] = true

			deleted, err := a.deletedEverywhere(ctx, s.Begun.Run)
			if err != nil {
				return nil, err
			}
			if deleted {
				continue
			}

			if err := a.replace(s); err != nil {
				return nil, err
			}
			for _, name := range read[s.Begun.Run] {
				if !slices.Contains(paths, name) && !skipped[name] {
					paths = append(paths, name)
				}
			}
		}
	}

	if missing := slices.DeleteFunc(slices.Clone(paths), a.isListed); len(missing) > 0 {
		return nil, outcome.Failf(outcome.NeedsIntervention, nil,
			"the output to replace also has the rows of files that are no longer in the source: %s. Restore them and repeat the command",
			outcome.Abbreviate(missing)).Because(cause.GoneFile)
	}

	// The replacement is one commit, and is exempt from the job's expected row counts.
	p := &a.step.Plan
	p.CommitCheckpoints = false
	p.ExpectRows = nil
	p.MinRows = 0

	slices.Sort(paths)
	return paths, nil
}

// filesRead returns the files from which each commit has published rows. skipped is true for the
// files that an operator has skipped since they were last read. lineage must have the latest commit
// first, because the first mention of a file decides. The paths are as the position has them, even
// if the source directory has moved.
func (j *Job) filesRead(lineage []*runstate.State, at history.Position) (read map[runstate.Token][]string, skipped map[string]bool) {
	read, skipped = map[runstate.Token][]string{}, map[string]bool{}
	now := j.Expanded().Source.Path
	for _, s := range lineage {
		then, _ := plan.Decode(s.Begun.Plan) // the plan was validated when its commit record was read
		current := func(name string) string {
			if _, known := at.Files[name]; known {
				return name
			}
			return history.Rebase(name, then.Source.Path, now)
		}

		for _, name := range cmp.Or(then.History, &plan.History{}).Skipped {
			if _, later := skipped[current(name)]; !later {
				skipped[current(name)] = true
			}
		}
		for _, r := range s.Staged() {
			name := current(s.Begun.Splits[r.Split].Part)
			read[s.Begun.Run] = append(read[s.Begun.Run], name)
			if _, later := skipped[name]; !later {
				skipped[name] = false
			}
		}
	}
	return read, skipped
}

// deletedEverywhere reports whether a run's output has been deleted from all of the job's
// destinations.
func (j *Job) deletedEverywhere(ctx context.Context, id runstate.Token) (bool, error) {
	for i := range j.Ledger.Open {
		if deleted, err := j.Ledger.Deleted(ctx, i, id); !deleted {
			return false, err
		}
	}
	return true, nil
}

// replace adds a commit to those whose output the run deletes. It fails if the rows are in a table,
// or if the output may belong to another job.
func (a *amendment) replace(s *runstate.State) error {
	p, b := a.Plan, s.Begun
	if s.Rows()+s.Rejected() == 0 {
		return nil
	}

	if tables := history.TableSinks(p); len(tables) > 0 {
		return outcome.Failf(outcome.Usage, nil,
			"cannot replace the rows of run %s, because the rows in %s do not record their file. Delete the file's rows yourself, and run the job once with --on-changed-file export",
			b.Export(), tables[0].To).Because(cause.Irreplaceable)
	}
	if verdict := run.Ownership(p, b); !verdict.Replaceable() && !a.Compare(b).SameFilter {
		owns := shell.Each("--owns %s", p.Owns).With("--owns %s", b.Export())
		return outcome.Failf(outcome.Usage, nil,
			"run %s has rows of these files, but %s and has another filter. To delete its output, run `%s`",
			b.Export(), verdict.Why, a.PositionCommand("%s %s", owns, shell.Each("--redo-file %s", p.Amendment.Redo))).
			Because(cause.ForeignExport)
	}

	a.step.Supersedes = append(a.step.Supersedes, history.FilesOf(s))
	return nil
}
