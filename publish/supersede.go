package publish

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// endIfDeleted ends the run if an overwrite or forget has removed its output. Finishing it from
// this journal would bring old data back.
func (s *Settler) endIfDeleted(ctx context.Context) (bool, error) {
	b := s.state().Begun
	if b.MarkKey() == "" {
		return false, nil
	}
	deleted := false
	for i, id := range b.Sinks {
		if id.Rejects || id.Stream > 0 && !deleted { // a root is noted first
			continue
		}
		_, err := s.manifests(i).Note(ctx, stage.ForgottenNote(b.Run))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		swaps := features.Of(s.Sinks[i]).Set != nil
		if notes := features.Of(s.manifests(i)).Directory; notes != nil && !swaps && err == nil {
			err = notes.Remove(ctx, runstate.ManifestName(b.Run))
		}
		deleted = true
		if err != nil {
			return false, err
		}
	}
	if !deleted {
		return false, nil
	}
	return true, s.end(ctx, runstate.Ended{Outcome: runstate.Done, Superseded: true})
}

// removeSuperseded deletes the output that the run replaces. It runs after all new files are
// published and before the new manifests, so a manifest also proves that the deletion is complete.
// If new files were lost, the old ones stay.
func (s *Settler) removeSuperseded(ctx context.Context) error {
	b := s.state().Begun
	if len(s.state().Lost()) > 0 {
		return nil
	}
	for _, old := range b.Supersedes {
		err := s.eachSink(ctx, func(ctx context.Context, i int) error {
			if s.stopped() {
				return ErrStopped
			}
			if err := s.removeRun(ctx, i, old.Run, old.Files[b.Sinks[i].Identity]); err != nil {
				return fmt.Errorf("delete the output of replaced run %s in %s: %w", old.Run, b.Sinks[i].To, err)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Settler) removeRun(ctx context.Context, sink int, run runstate.Token, files []string) error {
	// A loader that never sees this run follows the note to the run that has replaced this one.
	note := map[string]runstate.Token{"replaced_by": s.state().Begun.Run}
	if err := putJSON(ctx, s.manifests(sink), stage.ForgottenNote(run), note); err != nil {
		return err
	}
	if at := features.Of(s.Sinks[sink]); at.Set != nil || at.Stager != nil || at.JointLoader != nil {
		return nil // Appear deletes the whole directory, and a table has lost, replaced or upserted the rows
	}
	data, notes := features.Of(s.Sinks[sink]).Directory, features.Of(s.manifests(sink)).Directory
	if data == nil || notes == nil {
		return errors.ErrUnsupported
	}
	// The manifest goes first, so that the rest never looks complete.
	if err := errors.Join(notes.Remove(ctx, runstate.ManifestName(run)), data.Remove(ctx, runstate.ManifestName(run))); err != nil {
		return err
	}
	ours := map[string]bool{}
	for _, h := range s.publishedAt(sink) {
		ours[h.Final()] = true
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(Width(s.Sinks[sink]))
	for _, name := range files {
		if !ours[name] {
			group.Go(func() error {
				err := data.Remove(ctx, name)
				if features.Of(s.Sinks[sink]).Inbox != nil && errors.Is(err, fs.ErrPermission) {
					message.Warnf("not_deleted", "the server forbids deleting a replaced file; tell the receiver to discard it").
						Log(s.Log, "file", name)
					return nil
				}
				return err
			})
		}
	}
	return group.Wait()
}
