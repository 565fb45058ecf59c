package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Commits is every commit record at some sinks, by run. Reading it costs a request per record, so a
// run needs it only when its job has no position or has lost output.
type Commits map[runstate.Token]*runstate.State

// ReadCommits reads the commit records of open sinks. It skips damaged ones, which verify reports.
func ReadCommits(ctx context.Context, open []*features.Sink) (Commits, error) {
	all := Commits{}
	for _, sink := range open {
		slots, err := ReadSlots(ctx, sink)
		if outcome.IgnoreAbsent(err) != nil && !errors.Is(err, errors.ErrUnsupported) {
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

// Links returns the commits of an export, the last first.
func (c Commits) Links(export runstate.Token) []*runstate.State {
	links := slices.DeleteFunc(slices.Collect(maps.Values(c)), func(s *runstate.State) bool { return s.Begun.Export() != export })
	slices.SortFunc(links, func(a, b *runstate.State) int { return b.Begun.Slot - a.Begun.Slot })
	return links
}

// Lineage returns an incremental run and the commits that its position derives from, the latest first.
// It crosses moves between sequences.
func (c Commits) Lineage(run runstate.Token) (lineage []*runstate.State) {
	seen := map[runstate.Token]bool{}
	for queue := []runstate.Token{run}; len(queue) > 0; queue = queue[1:] {
		for s := c[queue[0]]; s != nil && !seen[s.Begun.Run]; s = c[s.Begun.Follows] {
			seen[s.Begun.Run], lineage = true, append(lineage, s)
			if h := plan.HistoryOf(s.Begun); h != nil && h.From != "" {
				queue = append(queue, h.From)
			}
		}
	}
	return lineage
}

// Sequence is the slots of one incremental position.
type Sequence struct {
	publish.Key
	publish.Tail
	Moved bool // it is closed, and the sequence that it names has a commit
	// Displaced means that no commit continues it nevertheless: another job was first to use that sequence.
	Displaced bool
}

// Sequences returns the incremental sequences among the commits, the most recently used first.
func (c Commits) Sequences(ctx context.Context, open []*features.Sink) (all []Sequence, err error) {
	seen, at := map[string]bool{}, features.Sinks(open)
	for _, s := range c.NewestFirst() {
		key, here := publish.KeyAt(s.Begun, at)
		if s.Begun.Position == nil || !here || seen[key.ID()] {
			continue
		}
		seen[key.ID()] = true
		q := Sequence{Key: key}
		if q.Tail, err = key.Tail(ctx); err != nil {
			return nil, err
		}
		if _, _, err = key.Holder(ctx, q.Tail, at); err != nil && !errors.Is(err, publish.ErrMoved) {
			return nil, err
		}
		if q.Moved = err != nil; q.Mark != nil {
			q.Displaced = q.Moved && !c.continues(q.Mark.Run)
			all = append(all, q)
		}
	}
	return all, nil
}

func (c Commits) continues(run runstate.Token) bool {
	for _, s := range c {
		if h := plan.HistoryOf(s.Begun); s.Begun.Follows == run || h != nil && h.From == run {
			return true
		}
	}
	return false
}
