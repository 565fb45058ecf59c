package s3

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A destination of one object may take the place of an earlier object of ours. An upload is completed only if the key still has the very
// object that was looked at, by its ETag (If-Match): the store compares and replaces in one step. It is ours if it shows the run that
// made it, and that run's manifest records its size and digest, or its key's mark where it has died before it made the manifest.

// seeOther says what it means that another object has an artifact's key, where that is not its own.
func (s *sink) seeOther(ctx context.Context, p promise, detail string) (sight, string, error) {
	where := scheme + "://" + p.Bucket + "/" + p.Key
	own, err := s.History.Recorded(ctx, p.run, p.handle.Final())
	if err != nil {
		return absent, "", err
	}
	if slices.Contains(own, stage.Recorded{Bytes: p.handle.Bytes, Digest: p.handle.Digest}) {
		return ours, where + " was published according to the run's manifest, and has since been replaced", nil
	}
	if !p.Replace {
		return other, detail, nil
	}
	etag, by, err := s.History.Export(ctx, p.handle.Final())
	switch {
	case err != nil:
		return absent, "", err
	case etag == "":
		if seen, now, err := s.seeKey(ctx, p); err != nil || seen != other { // another process may have replaced it since the look before
			return seen, now, err
		}
		return other, detail + "; it matches no manifest", nil
	case by > p.run: // which this one, finished late, must not undo
		return ours, where + " was superseded by the later run " + string(by), nil
	}
	return earlier, where + " holds an earlier export", nil
}

// probeFree checks that a single-file destination can get its key, and whether a condition protects
// the names that a job has chosen.
func (s *sink) probeFree(ctx context.Context, run runstate.Token) error {
	if err := s.History.CheckFree(ctx, s.place, run); err != nil || !s.chosenNames() {
		return err
	}
	if s.place.Ours {
		if err := s.probeMatch(ctx, run); err != nil {
			return err
		}
	}
	enforced, err := s.enforcesAbsence(ctx, run)
	s.unprotected.Store(err == nil && !enforced)
	return err
}

// probeMatch checks that the server enforces If-Match when it completes an upload.
func (s *sink) probeMatch(ctx context.Context, run runstate.Token) error {
	reply, err := s.completeOverID(ctx, run, `"00000000000000000000000000000000"`)
	if err != nil {
		return err
	}
	switch {
	case reply == nil:
		return fmt.Errorf("%w: the server ignores If-Match, which replace: ours and --overwrite of a single file require; "+
			"use a separate file name per key, such as orders-{key}.csv", stage.ErrRefused)
	case isUnconditional(reply):
		return fmt.Errorf("%w: the server does not support If-Match, which replace: ours and --overwrite of a single file require; use a separate file name per key, such as orders-{key}.csv: %w",
			stage.ErrRefused, short(reply))
	case !isTaken(reply):
		return wrap(reply, "test a conditional upload (If-Match)")
	}
	return nil
}
