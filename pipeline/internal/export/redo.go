package export

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// redo makes the run replace every export that has rows of the given files. Those hold the rows of
// other files too, so it returns all the files to export.
func (n *positioner) redo(ctx context.Context, position history.Position, files []string) ([]string, error) {
	commits, err := history.ReadCommits(ctx, n.rowSinks)
	if err != nil || n.previous == nil {
		return files, err
	}
	lineage := commits.Lineage(n.previous.Begun.Run)
	read, skipped := n.filesRead(lineage, position)
	replaced := map[runstate.Token]bool{}
	files = slices.Clone(files)
	for i := 0; i < len(files); i++ {
		for _, s := range lineage {
			if replaced[s.Begun.Run] || !slices.Contains(read[s.Begun.Run], files[i]) {
				continue
			}
			replaced[s.Begun.Run] = true
			if deleted, err := n.deletedEverywhere(ctx, s.Begun.Run); deleted || err != nil {
				if err != nil {
					return nil, err
				}
				continue
			}
			if err := n.replace(s); err != nil {
				return nil, err
			}
			for _, name := range read[s.Begun.Run] {
				if !slices.Contains(files, name) && !skipped[name] {
					files = append(files, name)
				}
			}
		}
	}
	if missing := slices.DeleteFunc(slices.Clone(files), n.isListed); len(missing) > 0 {
		return nil, outcome.Failf(outcome.NeedsIntervention, "", "the output to replace also has the rows of files that are no longer in the source: %s. Restore them and repeat the command", outcome.Abbreviate(missing))
	}
	p := &n.request.Plan
	p.CommitCheckpoints, p.ExpectRows, p.MinRows = false, nil, 0
	slices.Sort(files)
	return files, nil
}

// filesRead returns the files that each commit published rows of, and those that an operator has
// skipped since they were last read. The paths are as the position has them.
func (n *positioner) filesRead(lineage []*runstate.State, position history.Position) (read map[runstate.Token][]string, skipped map[string]bool) {
	read, skipped = map[runstate.Token][]string{}, map[string]bool{}
	now := n.request.Plan.Of(n.request.Run).Source.Path
	for _, s := range lineage {
		then, _ := plan.Decode(s.Begun.Plan) // reading the mark has checked it
		current := func(name string) string {
			if _, known := position.Files[name]; known {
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

func (n *positioner) deletedEverywhere(ctx context.Context, run runstate.Token) (bool, error) {
	for _, sink := range n.rowSinks {
		if _, err := sink.Note(ctx, stage.ForgottenNote(run)); err != nil {
			return false, outcome.IgnoreAbsent(err)
		}
	}
	return true, nil
}

// replace adds a commit to those whose output the run deletes.
func (n *positioner) replace(s *runstate.State) error {
	p, b := n.request.Plan, s.Begun
	if s.Rows()+s.Rejected() == 0 {
		return nil
	}
	if i := slices.IndexFunc(p.Sinks, func(s plan.Sink) bool { return s.Records != nil }); i >= 0 {
		return outcome.Failf(outcome.Usage, "", "cannot replace the rows of run %s, because the rows in %s do not record their file. Delete the file's rows yourself, and run the job once with --on-changed-file export", b.Export(), p.Sinks[i].To)
	}
	if verdict := run.Ownership(p, b); !verdict.Replaceable() && !kinshipOf(p, b).filter {
		flags := fmt.Sprintf("--owns %s --redo-file", b.Export())
		for _, name := range p.Owns {
			flags = "--owns " + name + " " + flags
		}
		return outcome.Failf(outcome.Usage, "", "run %s has rows of these files, but %s and has another filter. To delete its output, run `%s`",
			b.Export(), verdict.Why, n.exporter.amend(flags, p.Amendment.Redo...))
	}
	n.begun.Supersedes = append(n.begun.Supersedes, superseded(s))
	return nil
}
