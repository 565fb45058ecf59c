package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Commits is every commit record at some sinks, by run. Reading it costs a request per record, so a
// run needs it only when its job has no position or has lost output.
type Commits map[runstate.Token]*runstate.State

// Commits reads all commit records. It skips damaged ones, which verify reports.
func (l *Ledger) Commits(ctx context.Context) (Commits, error) {
	return readCommits(ctx, slices.Concat(l.Open, l.former))
}

// readCommits reads the commit records of all the given sinks, and skips damaged records.
func readCommits(ctx context.Context, open []*features.Sink) (Commits, error) {
	all := Commits{}
	for _, sink := range open {
		slots, err := readSlots(ctx, sink)
		if err != nil {
			return nil, fmt.Errorf("read the commit records: %w", err)
		}
		for _, slot := range slots {
			if slot.Commit != nil {
				all[slot.Commit.Begun.Run] = slot.Commit
			}
		}
	}
	return all, nil
}

// NewestFirst returns the commits in the reverse order of their runs.
func (c Commits) NewestFirst() []*runstate.State {
	return slices.SortedFunc(maps.Values(c), func(a, b *runstate.State) int { return cmp.Compare(b.Begun.Run, a.Begun.Run) })
}

// Links returns the commits of an export, the last first. An export that commits at every checkpoint
// is a chain of runs, which are called its links.
func (c Commits) Links(export runstate.Token) []*runstate.State {
	links := slices.DeleteFunc(slices.Collect(maps.Values(c)), func(s *runstate.State) bool { return s.Begun.Export() != export })
	slices.SortFunc(links, func(a, b *runstate.State) int { return b.Begun.Slot - a.Begun.Slot })
	return links
}

// Lineage returns an incremental run and the commits that its position derives from, the latest
// first. Where an operator has moved the position to that of another run, the lineage includes that
// run's predecessors too, even in another sequence.
func (c Commits) Lineage(run runstate.Token) (lineage []*runstate.State) {
	seen := map[runstate.Token]bool{}
	for queue := []runstate.Token{run}; len(queue) > 0; queue = queue[1:] {
		for s := c[queue[0]]; s != nil && !seen[s.Begun.Run]; s = c[s.Begun.Follows] {
			seen[s.Begun.Run] = true
			lineage = append(lineage, s)
			if h := plan.HistoryOf(s.Begun); h != nil && h.From != "" {
				queue = append(queue, h.From)
			}
		}
	}
	return lineage
}

// Sequence is the series of numbered slots in which an incremental job stores its commit records.
type Sequence struct {
	publish.Key
	publish.Tail
	// Moved means that the sequence is closed, and that the successor which it names has a commit.
	Moved bool
	// Displaced means that Moved is set although no commit continues this position, because another
	// job was first to use the successor.
	Displaced bool
}

// Sequences reads all commit records, and returns their incremental sequences, the most recently used first.
func (l *Ledger) Sequences(ctx context.Context) ([]Sequence, error) {
	commits, err := l.Commits(ctx)
	if err != nil {
		return nil, err
	}
	return l.sequencesIn(ctx, commits)
}

func (l *Ledger) sequencesIn(ctx context.Context, c Commits) (all []Sequence, err error) {
	seen, at := map[string]bool{}, features.Sinks(l.Open)
	for _, s := range c.NewestFirst() {
		key, here := publish.KeyAt(s.Begun, at)
		if s.Begun.Position == nil || !here || seen[key.ID()] {
			continue
		}
		seen[key.ID()] = true

		q := Sequence{Key: key}
		q.Tail, err = key.Tail(ctx)
		if err != nil {
			return nil, err
		}

		if _, _, err = key.Holder(ctx, q.Tail, at); err != nil && !errors.Is(err, publish.ErrMoved) {
			return nil, err
		}
		q.Moved = err != nil

		if q.Mark != nil {
			q.Displaced = q.Moved && !c.continues(q.Mark.Run)
			all = append(all, q)
		}
	}
	return all, nil
}

// continues reports whether any commit directly follows a run, or has taken over the run's position.
func (c Commits) continues(run runstate.Token) bool {
	for _, s := range c {
		h := plan.HistoryOf(s.Begun)
		movedToRun := h != nil && h.From == run
		if s.Begun.Follows == run || movedToRun {
			return true
		}
	}
	return false
}

// FilesOf lists the files of a commit, for a run that replaces it.
func FilesOf(s *runstate.State) runstate.Superseded {
	old := runstate.Superseded{Run: s.Begun.Run, Files: map[string][]string{}}
	for h := range s.Kept() {
		id := s.Begun.Sinks[h.Sink].Identity
		old.Files[id] = append(old.Files[id], h.Final())
	}

	// The run's own trigger files are listed before its data files, and the success marker of an
	// atomic directory after them.
	for i, id := range s.Begun.Sinks {
		if naming := filename.Of(s.Begun, i); naming.Trigger != "" && !naming.SharedTrigger {
			old.Files[id.Identity] = append(naming.Triggers(s, i), old.Files[id.Identity]...)
		}
		if sink, err := sinks.SinkOf(s.Begun, id); err == nil && sink.Layout == plan.LayoutDir && sink.Marker != "" {
			old.Files[id.Identity] = append(old.Files[id.Identity], sink.Marker)
		}
	}
	return old
}
