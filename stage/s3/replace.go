package s3

import (
	"context"
	"encoding/json"
	"errors"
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

// probeFree looks whether the destination's one object can get its key.
func (s *sink) probeFree(ctx context.Context, run runstate.Token) error {
	if err := s.History.CheckFree(ctx, s.place, run); err != nil || s.place.File == "" || !s.place.Ours {
		return err
	}
	return s.probeMatch(ctx, run)
}

// probeMatch completes an upload on condition that the id is an object that it is not: a store that does it all the same has put
// there what was there.
func (s *sink) probeMatch(ctx context.Context, run runstate.Token) (err error) {
	data := []byte(s.id + "\n")
	w := &writer{sink: s, checksum: s.checksum, artifact: runstate.Artifact{Run: run}, key: s.at.key(idNote), ctx: ctx, size: int64(len(data)), whole: s.checksum.new()}
	if !s.checksum.whole() {
		w.whole = nil
	} else if w.whole != nil {
		_, _ = w.whole.Write(data) // cannot fail
	}
	if w.token, err = s.token(); err != nil {
		return err
	}
	if err := w.create(); err != nil {
		return s.refuseChecksum(err)
	}
	defer func() {
		err = errors.Join(err, s.abortUpload(context.WithoutCancel(ctx), w.key, w.upload))
	}()
	if err := w.put(1, data); err != nil {
		return s.refuseChecksum(err)
	}
	h, err := w.handle(0, "")
	if err != nil {
		return err
	}
	p := promise{handle: h}
	if err := json.Unmarshal(h.Payload, &p.payload); err != nil {
		return err
	}
	err = s.complete(ctx, p, `"00000000000000000000000000000000"`, true)
	switch {
	case err == nil:
		return fmt.Errorf("%w: the server ignores If-Match, which replace: ours requires; "+
			"use a separate file name per key, such as orders-{key}.csv", stage.ErrRefused)
	case isUnconditional(err):
		return fmt.Errorf("%w: the server does not support If-Match, which replace: ours requires; use a separate file name per key, such as orders-{key}.csv: %w",
			stage.ErrRefused, short(err))
	case !isTaken(err):
		return wrap(err, "test a conditional upload (If-Match)")
	}
	return nil
}
