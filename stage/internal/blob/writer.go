package blob

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

var errWriterClosed = errors.New("writer is closed")

func (s *sink) Create(ctx context.Context, a runstate.Artifact) (stage.ByteWriter, error) {
	return s.newWriter(ctx, a, "")
}

// Restage reuses the lost copy's token, so that both handles describe the same object.
func (s *sink) Restage(ctx context.Context, a runstate.Artifact, lost runstate.Handle) (stage.ByteWriter, error) {
	old, err := s.decode(lost)
	if err != nil {
		return nil, err
	}
	return s.newWriter(ctx, a, old.Metadata[metaToken])
}

func (s *sink) newPayload() (p payload, err error) {
	p = payload{ID: s.id, Bucket: s.at.Bucket}
	if p.Upload, err = NewToken(s.env.Random); err == nil {
		p.Token, err = NewToken(s.env.Random)
	}
	return p, err
}

func (s *sink) newWriter(ctx context.Context, a runstate.Artifact, token string) (stage.ByteWriter, error) {
	_, invalid := runstate.ParseName(a.Name())
	p, err := query(ctx, s.Destination, errors.Join(invalid, stage.CheckFinal(a.As)), s.newPayload)
	if err != nil {
		return nil, err
	}
	p.Key = s.at.Key(a.Final())
	p.Token = cmp.Or(token, p.Token)
	p.Replace = s.place.Ours && a.As != ""
	if err := s.naming.checkKey(p.Key); err != nil {
		return nil, fmt.Errorf("%w: %w", stage.ErrUnpublishable, err)
	}
	if s.place.Under != "" && !s.renewed.Swap(true) { // a member of a table set may not be probed
		_ = s.do(ctx, nil, func() error { s.renewID(ctx); return nil }) // the upload reports a closed sink
	}
	w := &writer{sink: s, artifact: a, payload: p}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.upload = s.bucket.Upload(w.ctx, s.describe(a, p, 0))
	if s.sequential {
		w.senders.SetLimit(1)
	}
	return w, nil
}

// writer uploads each full part in the background while the next one fills.
type writer struct {
	sink     *sink
	artifact runstate.Artifact
	payload  payload
	upload   Upload

	ctx     context.Context // ends when a part fails or the writer is closed
	cancel  context.CancelCauseFunc
	senders errgroup.Group

	part     []byte
	tail     Tail
	size     int64
	prepared bool
}

func (w *writer) Write(p []byte) (n int, err error) {
	for n < len(p) && w.ctx.Err() == nil {
		if len(w.part) == cap(w.part) {
			w.flush()
			w.part = w.sink.buffers.Get(w.sink.settings.PartSize)
		}
		k := min(len(p)-n, cap(w.part)-len(w.part))
		w.part = append(w.part, p[n:n+k]...)
		n += k
	}
	w.size += int64(n)
	return n, context.Cause(w.ctx)
}

// flush starts to upload the current part, if any. A failure becomes the cause of w.ctx.
func (w *writer) flush() {
	s := w.sink
	index := w.payload.Parts
	data := w.part
	if len(data) == 0 {
		return
	}
	select {
	case s.sending <- struct{}{}:
	case <-w.ctx.Done():
		return
	}
	w.part = nil
	w.payload.Parts++
	release := w.tail.Keep(data, &s.buffers)
	w.senders.Go(func() error {
		defer func() { <-s.sending }()
		err := s.do(w.ctx, nil, func() error { return w.upload.Part(w.ctx, index, data) })
		if err != nil {
			w.cancel(err)
			return err // the transport may still be reading the buffer, so it is not reused
		}
		release()
		return nil
	})
}

func (w *writer) Prepare(ctx context.Context, rows int64, digest string) (runstate.Handle, error) {
	if err := ctx.Err(); err != nil {
		return runstate.Handle{}, err
	}
	defer context.AfterFunc(ctx, func() { w.cancel(context.Cause(ctx)) })()
	defer w.close()
	s, a := w.sink, w.artifact
	w.flush()
	_ = w.senders.Wait() // see flush
	err := s.do(ctx, context.Cause(w.ctx), func() (err error) {
		w.payload.Checksum, err = w.upload.Finish(w.ctx, w.size)
		return err
	})
	if err != nil {
		return runstate.Handle{}, err
	}
	w.prepared = true
	data, err := json.Marshal(w.payload)
	return runstate.Handle{Name: a.Name(), As: a.As, Sink: a.Sink, Attempt: a.Attempt, Subtask: a.Subtask, Checkpoint: a.Checkpoint,
		Place: s.at.String(), Rows: rows, Bytes: w.size, Digest: digest, Backend: s.backend, Payload: data}, err
}

func (w *writer) Discard(ctx context.Context) error {
	if w.prepared {
		return errWriterClosed
	}
	w.close()
	s := w.sink
	return s.do(ctx, nil, func() error { return s.delete(ctx, s.stagingKey(w.artifact.Run, w.payload.Upload), Any) })
}

func (w *writer) close() {
	w.cancel(errWriterClosed)
	_ = w.senders.Wait() // see flush
	w.tail.Drop()
	w.sink.buffers.Put(w.part)
	w.part = nil
}

// ReadBack implements stage.ReadBack for the first bytes and the last two parts.
func (w *writer) ReadBack() (io.ReaderAt, int64, error) {
	return w.tail.Reader(w.part, w.size), w.size, context.Cause(w.ctx)
}
