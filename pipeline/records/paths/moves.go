package paths

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Move is a sink whose path has changed, and whose former path still has commit records below
// metadata_to.
type Move struct {
	Sink   int       // the sink's index in the plan
	Former plan.Sink // the sink at its former path, with {key} unexpanded
}

// IsFrom reports whether a path that a user has given refers to the move's former path, either in
// full or by the directory that holds its keys.
func (m Move) IsFrom(to string) bool { return addressOf(m.Former).isNamed(strings.TrimSuffix(to, "/")) }

// Before returns a plan as it was before some moves.
func Before(p plan.Plan, moves []Move) plan.Plan {
	p.Sinks = slices.Clone(p.Sinks)
	for _, m := range moves {
		p.Sinks[m.Sink] = m.Former
	}
	return p
}

// Moves returns the moves since the job's paths were last recorded.
func (j Job) Moves(ctx context.Context) ([]Move, error) {
	return j.find(ctx, func(last note, g *group) map[string]address {
		moved, _ := j.changes(last.Paths, g)
		return moved
	})
}

// MovesFrom returns the moves that a user means by naming a former path. If one of the job's latest
// moves is from that path, it returns all of those moves, even after they were recorded. Otherwise
// it assumes that a sink was at that path, provided that exactly one sink fits.
func (j Job) MovesFrom(ctx context.Context, former string) ([]Move, error) {
	former = strings.TrimSuffix(former, "/")

	used := false
	moves, err := j.find(ctx, func(last note, g *group) map[string]address {
		moved, changed := j.changes(last.Paths, g)
		used = used || slices.ContainsFunc(last.Paths, func(a address) bool { return a.isNamed(former) })
		if !changed {
			return last.Moved
		}
		return moved
	})
	if err != nil || slices.ContainsFunc(moves, func(m Move) bool { return m.IsFrom(former) }) {
		return moves, err
	}

	// The job has used the path beside one of its present paths, so it was removed and not moved.
	if used {
		return nil, nil
	}

	// The notes do not know the path, so try it for each sink.
	moves, err = j.find(ctx, func(_ note, g *group) map[string]address { return movedFrom(former, g.paths) })
	if len(moves) != 1 {
		return nil, err
	}
	return moves, err
}

// movedFrom maps each of paths to the address that it would have had at former. It omits a path
// with another URL scheme, or whose former address is still in use.
func movedFrom(former string, paths []address) map[string]address {
	moved := map[string]address{}
	for _, now := range paths {
		// If former has no variables, it replaces only the part before them: with the former path
		// "old", "new/{key}" becomes "old/{key}".
		then := address{former, now.File}
		if then.root() == former {
			then.To += strings.TrimPrefix(now.To, now.root())
		}
		if then.scheme() == now.scheme() && !slices.Contains(paths, then) {
			moved[now.To] = then
		}
	}
	return moved
}

// find returns the candidate moves that have left records behind. It calls candidates for each
// group of sinks that share a metadata_to, with the note of the group's previous paths. candidates
// returns a map from present paths to former addresses.
func (j Job) find(ctx context.Context, candidates func(last note, g *group) map[string]address) (moves []Move, _ error) {
	for _, g := range j.groups() {
		last, err := j.previous(ctx, g)
		if err != nil {
			return nil, err
		}

		moved := candidates(last, g)
		for i, sink := range g.sinks {
			former, ok := moved[g.paths[i].To]
			if !ok {
				continue
			}

			m := Move{Sink: sink, Former: former.apply(j.Plan.Sinks[sink])}
			left, err := j.leftRecords(ctx, m)
			if err != nil {
				return nil, outcome.DestinationFailure(former.To, err)
			}
			if left {
				moves = append(moves, m)
			}
		}
	}
	return moves, nil
}

// leftRecords reports whether a move has left records behind that can be carried over.
func (j Job) leftRecords(ctx context.Context, m Move) (left bool, _ error) {
	// If the paths differ only in what metadata_to ignores, such as an SFTP server's name, they
	// share one directory of records, so nothing is left behind.
	now := j.Plan.Sinks[m.Sink]
	_, ours := j.locate(now)
	_, theirs := j.locate(m.Former)
	onlyServerChanged := ours.To == theirs.To && now.Root().To != m.Former.Root().To
	if theirs.To == "" || onlyServerChanged {
		return false, nil
	}

	// If the data files have been moved too, the run itself fails and says what to do.
	err := j.Opener.Peek(ctx, now.Root(), func(*features.Sink) error { return nil })
	if errors.Is(err, splitsink.ErrMisplaced) {
		return false, nil
	}

	// The former directory of records has an ID if anything was exported to it. With {key} in the
	// path, the records may be in a subdirectory for each key instead.
	err = j.Opener.Peek(ctx, theirs, func(dir *features.Sink) error {
		left = stage.HasID(dir)
		if left || m.Former.Template == "" || dir.Directory == nil {
			return nil
		}
		keys, err := dir.Directory.Subdirectories(ctx, "", "")
		left = len(keys) > 0
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return left, err
}
