package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The mirrors in one database take all of a run's changes or none, and a fence makes that outcome
// final. If no database has taken any, the run can be retracted. Its tombstone then says so, because
// the other databases keep the notes that have announced the commit (see trace.go).

// FenceMirrors keeps every process from applying any more of a decided run, all of whose outstanding
// artifacts must be at a features.JointMirror. It waits for a transaction that is applying them, and returns
// those that will never be applied.
func FenceMirrors(ctx context.Context, s *Settler) (unapplied []runstate.Handle, _ error) {
	// Once a run's records have been pruned, its missing receipts prove nothing.
	if pruned, err := s.slotPruned(ctx); pruned || err != nil {
		return nil, cmp.Or(err, errOutdated)
	}

	handles := s.state().Outstanding()
	err := s.each(ctx, handles, func(ctx context.Context, h runstate.Handle) error {
		if err := features.Of(s.Sinks[h.Sink]).Mirror.Fence(ctx, h); err != nil {
			return fmt.Errorf("fence the run in %s: %w", h.Place, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	seen, err := s.inspectAll(ctx, handles)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(handles, func(h runstate.Handle) bool { return seen[h.ID()].State != stage.Gone }), nil
}

// CanRetractUnapplied reports whether the unapplied artifacts, such as the result of FenceMirrors, are
// the whole run, no process has ended the run, and its mark can be replaced.
func CanRetractUnapplied(ctx context.Context, s *Settler, unapplied []runstate.Handle) (bool, error) {
	all := slices.Collect(s.state().Kept())
	if len(unapplied) < len(all) || features.Of(s.key().Home()).NoteReplacer == nil {
		return false, nil
	}

	// An operator may have declared the run lost in another state. Later runs then follow it.
	manifestAt, err := s.manifestAt(ctx)
	return err == nil && manifestAt == "", err
}

// RetractUnapplied takes back a run for which CanRetractUnapplied holds. It returns ErrRetracted.
func RetractUnapplied(ctx context.Context, s *Settler) error {
	return s.endRetracted(ctx, fence{Unapplied: true})
}

// Unapplied returns the runs that RetractUnapplied has taken back since the last commit of a sequence.
func (k Key) Unapplied(ctx context.Context, tail Tail) (map[runstate.Token]bool, error) {
	runs := map[runstate.Token]bool{}
	for number := tail.Next - 1; number >= 0; number-- {
		s, err := k.own().read(ctx, number)
		if err != nil {
			return nil, err
		}
		if s.fence == nil {
			break
		}
		if s.fence.Unapplied {
			runs[s.fence.Run] = true
		}
	}
	return runs, nil
}
