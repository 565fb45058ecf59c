package publish

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// restageNote names the note that holds the replacement of a lost handle. It is created with
// put-if-absent, so processes with separate state agree on one copy. With two copies, a file could
// be delivered again after a consumer has removed it.
func restageNote(lost runstate.Handle) string {
	_, digest, _ := strings.Cut(runstate.DigestOf(fmt.Appendf(nil, "%q %d", lost.Name, lost.Attempt)), ":")
	return stage.Hidden + "/restaged-" + digest + ".json"
}

// Restage replaces a lost artifact's handle with that of a rebuilt copy, or with another process's
// copy if that was recorded first. An unused copy is removed when the run ends.
func (s *Settler) Restage(ctx context.Context, lost, rebuilt runstate.Handle) error {
	if err := s.state().Check(runstate.Record{Restaged: &rebuilt}); err != nil {
		return err
	}
	if err := putJSON(ctx, s.Sinks[lost.Sink], restageNote(lost), rebuilt); err != nil {
		return fmt.Errorf("record the rebuilt copy of %s: %w", lost.Name, err)
	}
	return s.adoptCopy(ctx, lost)
}

// FindCopy returns the recorded replacement of a handle at its sink, or fs.ErrNotExist if there is none.
func FindCopy(ctx context.Context, sink stage.Notes, lost runstate.Handle) (runstate.Handle, error) {
	var rebuilt runstate.Handle
	data, err := sink.Note(ctx, restageNote(lost))
	if err == nil {
		err = json.Unmarshal(data, &rebuilt)
	}
	if err == nil && !rebuilt.Replaces(lost) {
		err = fmt.Errorf("%s describes another file", restageNote(lost))
	}
	if err != nil {
		return runstate.Handle{}, fmt.Errorf("find the rebuilt copy of %s: %w", lost.Name, err)
	}
	return rebuilt, nil
}

// adoptCopy journals the recorded replacement of a handle. It returns fs.ErrNotExist if there is none.
func (s *Settler) adoptCopy(ctx context.Context, lost runstate.Handle) error {
	rebuilt, err := FindCopy(ctx, s.Sinks[lost.Sink], lost)
	if err != nil {
		return err
	}
	return s.Journal.Append(runstate.Record{Restaged: &rebuilt})
}

// adoptCopies looks for replacements of the artifacts in u and reports whether it found any. A published
// copy with other bytes looks like a foreign file to the lost handle.
func (s *Settler) adoptCopies(ctx context.Context, u *Unfinished) (found bool, err error) {
	for _, p := range u.Problems {
		mayBeCopy := p.Fate == Conflict && s.storesFiles(p.Handle.Sink)
		if p.Fate != Lost && !mayBeCopy {
			continue
		}
		err := s.adoptCopy(ctx, p.Handle)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		found = found || err == nil
	}
	return found, nil
}

// checkNotRebuilt returns a Problem if another process has replaced a published artifact's handle. A token
// or receipt does not tell the copies apart, and the manifest must describe the published one. A copy
// is recorded before it is published, so this check must follow the evidence.
func (s *Settler) checkNotRebuilt(ctx context.Context, h runstate.Handle) error {
	if s.Fresh || !s.storesFiles(h.Sink) {
		return nil
	}

	_, err := FindCopy(ctx, s.Sinks[h.Sink], h)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return Problem{h, Unknown, err}
	}
	return Problem{h, Conflict, errors.New("another process has rebuilt it")}
}

// storesFiles reports whether a sink's artifacts are files, whose rebuilt copies can have other bytes.
// The receipts of other tables and topics depend on the digest of their rows.
func (s *Settler) storesFiles(sink int) bool {
	has := features.Of(s.Sinks[sink])
	return has.Bytes != nil || has.FileLocator != nil
}

// abortReplaced deletes the earlier copies of a restaged artifact, so that only one can be published.
func (s *Settler) abortReplaced(ctx context.Context, h runstate.Handle) error {
	for _, old := range s.state().Replaced[h.ID()] {
		if err := s.Sinks[h.Sink].Abort(ctx, old); err != nil && !errors.Is(err, stage.ErrPublished) {
			return Problem{h, Unknown, err}
		}
	}
	return nil
}
