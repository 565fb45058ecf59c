package namenode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Kept is how many of an artifact's first bytes are kept: an upload that fails before there are more is begun again.
const Kept = 1 << 20

// writer uploads an artifact while it is written.
type writer struct {
	sink     *Sink
	artifact runstate.Artifact
	ctx      context.Context
	staging  Staging
	upload   Upload
	sum      hasher // nil where none is compared
	size     int64
	kept     []byte // all that was written before, nil where that is too much
	failures int
	failed   error // what has ended the upload for good
	ended    bool
}

var errEnded = errors.New("the output file is already closed")

// Create begins an artifact.
func (s *Sink) Create(ctx context.Context, a runstate.Artifact) (stage.ByteWriter, error) {
	return s.create(ctx, a, 0)
}

func (s *Sink) create(ctx context.Context, a runstate.Artifact, origin int64) (stage.ByteWriter, error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := checkNames(a); err != nil {
		return nil, err
	}
	if err := s.checkPublishable(ctx, path.Dir(a.Name())); err != nil {
		return nil, err
	}
	at := &hdfsStaging{sink: s, artifact: a, origin: origin}
	if s.Checksum {
		algorithm, err := s.checksums(ctx)
		if err != nil {
			return nil, err
		}
		if at.sum, err = newHasher(algorithm, s.Block); err != nil {
			return nil, err
		}
	}
	return s.start(ctx, a, at, at.sum)
}

func (s *Sink) start(ctx context.Context, a runstate.Artifact, at Staging, sum hasher) (stage.ByteWriter, error) {
	w := &writer{sink: s, artifact: a, ctx: ctx, staging: at, sum: sum, kept: make([]byte, 0, Kept)}
	if err := w.begin(ctx); err != nil {
		if err = w.again(err, nil); err != nil {
			return nil, errors.Join(err, w.Discard(context.WithoutCancel(ctx)))
		}
	}
	return w, nil
}

// checksums is the algorithm of the server's checksums, as that of the id shows it.
func (s *Sink) checksums(ctx context.Context) (string, error) {
	s.algorithmMu.Lock()
	defer s.algorithmMu.Unlock()
	if s.algorithm == "" {
		sum, err := s.Client.Checksum(ctx, s.in(idNote))
		if err != nil {
			return "", fmt.Errorf("get checksum of %s/%s: %w", s.At, idNote, err)
		}
		s.algorithm = sum.Algorithm
	}
	return s.algorithm, nil
}

func (w *writer) begin(ctx context.Context) (err error) {
	w.upload, err = w.staging.Begin(ctx)
	return err
}

func (w *writer) Write(p []byte) (int, error) {
	if w.ended {
		return 0, fmt.Errorf("%s: %w", w.artifact.Name(), errEnded)
	}
	if w.failed != nil {
		return 0, fmt.Errorf("upload %s: %w", w.artifact.Name(), w.failed)
	}
	w.size += int64(len(p))
	if w.sum != nil {
		w.sum.write(p)
	}
	if _, err := w.upload.Write(p); err != nil {
		if err = w.again(err, p); err != nil {
			return 0, fmt.Errorf("upload %s: %w", w.artifact.Name(), err)
		}
	}
	if w.kept != nil && len(w.kept)+len(p) <= Kept {
		w.kept = append(w.kept, p...)
	} else {
		w.kept = nil
	}
	return len(p), nil
}

// again begins a failed upload again, as long as all of its bytes are kept but p, which is at hand. The folder that it had is not
// used any more.
func (w *writer) again(cause error, p []byte) error {
	w.failed = w.retry(cause, p)
	return w.failed
}

func (w *writer) retry(cause error, p []byte) error {
	var abandoned error
	retryable := func(err error) bool {
		w.failures++ // the limit applies to the whole upload
		return w.failures <= w.sink.Retries && abandoned == nil && w.kept != nil && !errors.Is(err, ErrPermanent)
	}

	return w.sink.retrying(w.sink.Retries+1, retryable).After(w.ctx, cause, func() error {
		if abandoned = w.giveUp(w.ctx); abandoned != nil {
			return errors.Join(cause, abandoned)
		}
		if cause = w.begin(w.ctx); cause == nil {
			_, cause = w.upload.Write(w.kept)
		}
		if cause == nil {
			_, cause = w.upload.Write(p)
		}
		return cause
	})
}

// giveUp ends an upload, and removes its folder: a file of it that is still under way has no place to appear in then.
func (w *writer) giveUp(ctx context.Context) error {
	if w.upload != nil {
		w.upload.GiveUp()
		w.upload = nil
	}
	return w.staging.Remove(ctx)
}

// Prepare ends the upload, and looks whether the server has what was sent: a closed file of this length and checksum.
func (w *writer) Prepare(ctx context.Context, rows int64, digest string) (runstate.Handle, error) {
	leave, err := w.sink.enter(ctx)
	if err != nil {
		return runstate.Handle{}, err
	}
	defer leave()
	if w.ended {
		return runstate.Handle{}, fmt.Errorf("%s: %w", w.artifact.Name(), errEnded)
	}
	if w.failed != nil {
		return runstate.Handle{}, fmt.Errorf("upload %s: %w", w.artifact.Name(), w.failed)
	}
	for {
		err := w.upload.Finish(ctx)
		if err == nil {
			break
		}
		if err = w.again(err, nil); err != nil {
			return runstate.Handle{}, fmt.Errorf("upload %s: %w", w.artifact.Name(), err)
		}
	}
	p, err := w.staging.Verify(ctx, w.size)
	if err != nil {
		return runstate.Handle{}, fmt.Errorf("upload %s: %w", w.artifact.Name(), err)
	}
	w.ended = true
	data, err := json.Marshal(p)
	if err != nil {
		return runstate.Handle{}, err
	}
	s, a := w.sink, w.artifact
	return runstate.Handle{Name: a.Name(), As: a.As, Sink: a.Sink, Attempt: a.Attempt, Subtask: a.Subtask, Checkpoint: a.Checkpoint,
		Place: s.At, Rows: rows, Bytes: w.size, Digest: digest, Backend: s.Backend, Payload: data}, nil
}

// Discard throws the artifact away.
func (w *writer) Discard(ctx context.Context) error {
	if w.ended {
		return fmt.Errorf("%s: %w", w.artifact.Name(), errEnded)
	}
	w.ended, w.kept = true, nil
	leave, err := w.sink.enter(ctx)
	if err != nil {
		if w.upload != nil {
			w.upload.GiveUp()
		}
		return err
	}
	defer leave()
	return w.giveUp(ctx)
}
