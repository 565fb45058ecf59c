package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// ErrDeleted marks the failure of a run that was aborted because its destination was deleted before
// it had published anything. A new run can take its place.
var ErrDeleted = errors.New("its destination was deleted")

// unpublished reports whether a run's journal shows that nothing of its export is published.
func unpublished(s *runstate.State) bool {
	return s.Decision != runstate.Commit && !s.Begun.Continues()
}

// canAbortWithout reports whether a run can be aborted without one of its own directories, which
// has failed to open with err.
func canAbortWithout(ctx context.Context, ar *Active, sink int, err error) bool {
	if ar.Plan.Sinks[sink].Records != nil || !sinks.Deleted(err) || !unpublished(ar.State()) {
		return false
	}

	// Whatever has become of its directory, a run that was never fully staged has no commit record there.
	// A prefix cannot be unmounted, and a wrong destination is often deleted before its run is abandoned.
	isGone := sinks.InObjectStore(ar.Plan.Sinks[sink].To) || ar.abandoning && wasMistake(ar)
	if isGone && !ar.State().EverCommittable() {
		return true
	}
	return isMounted(ctx, ar, sink)
}

// wasMistake reports whether a user has stopped a run, or a corrected command has left it.
func wasMistake(ar *Active) bool {
	left, _ := ar.runner.Store.Left(ar.State()) // in doubt, the volume decides
	return left != nil || ar.runner.Store.WasInterrupted(ar.State().Begun)
}

// isMounted reports whether the volume of a missing directory is there, so that the directory must have
// been deleted. Only a directory that is named after its key or date has a parent that can show this.
func isMounted(ctx context.Context, ar *Active, sink int) (mounted bool) {
	s, b := ar.Plan.Sinks[sink], ar.State().Begun
	parent := s.Root()
	if parent.To == s.Place().To {
		return false
	}

	// Later keys may have been exported to the bare mount point, so the job's index is the best
	// evidence. Without one, the directories of other keys have to do.
	indexed := ar.Plan.Sinks[0].Root()
	isIndexed := b.Key != "" && ar.Plan.History != nil && strings.HasPrefix(s.To, indexed.To+"/")
	if isIndexed {
		parent = indexed
	}

	err := ar.runner.Sinks.Peek(ctx, parent, func(dir *features.Sink) (err error) {
		if isIndexed {
			mounted, err = history.IsIndexed(ctx, dir, b, ar.Plan.History.Index)
		} else if dir.Directory != nil {
			var names []string
			names, err = dir.Directory.Subdirectories(ctx, "", "")
			mounted = len(names) > 0
		}
		return err
	})
	return mounted && err == nil
}

// abortIfDeleted aborts an undecided run whose staged files were deleted along with a destination, and
// returns ErrDeleted. It returns nil if the run can go on.
func abortIfDeleted(ctx context.Context, ar *Active, settler *publish.Settler) error {
	// A run that cannot read its source again is aborted anyway, once it misses a table's files.
	mustAbort := ar.lostFolder != nil || len(ar.deleted) > 0 && ar.Plan.Source.Traits().Resumable
	if !mustAbort || !unpublished(ar.State()) {
		return nil
	}

	err := ar.abort(ctx, settler, ErrDeleted.Error())
	if errors.Is(err, publish.ErrDecided) { // another destination has its commit record
		return cmp.Or(publish.FindDecision(ctx, settler), ar.lostFolder)
	}
	return cmp.Or(err, fmt.Errorf("%w: %s", ErrDeleted, outcome.Abbreviate(ar.deleted)))
}
