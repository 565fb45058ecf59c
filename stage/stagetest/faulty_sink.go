package stagetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Sink wraps an open destination. The result is stage.Bytes or stage.Stager as the destination is. It has all optional
// abilities: one that the destination lacks does nothing, and that without an error; but nothing can be taken away then.
func (f *Faults) Sink(s stage.Sink, to string) stage.Sink {
	wrapped := faultySink{Sink: s, faults: f, to: to}
	switch s := s.(type) {
	case stage.Bytes:
		// MarkLister has no neutral default: an empty listing would hide committed keys.
		if lister, ok := s.(stage.MarkLister); ok {
			return struct {
				*faultyBytes
				stage.MarkLister
			}{&faultyBytes{wrapped, s}, lister}
		}
		return &faultyBytes{wrapped, s}
	case stage.Stager:
		return &faultyStager{wrapped, s}
	}
	return &wrapped
}

type faultySink struct {
	stage.Sink
	faults *Faults
	to     string
	// artifact is set in the copies that forArtifact returns.
	artifact string
}

// forArtifact returns a copy whose calls match the rules for an artifact.
func (s *faultySink) forArtifact(subtask, checkpoint int) *faultySink {
	scoped := *s
	scoped.artifact = fmt.Sprintf("sub%d-%d", subtask, checkpoint)
	return &scoped
}

func (s *faultySink) do(ctx context.Context, call string, happen func() error) error {
	return s.faults.doFor(ctx, call, s.to, s.artifact, happen)
}

func (s *faultySink) Inspect(ctx context.Context, h runstate.Handle) (e stage.Evidence, err error) {
	err = s.forArtifact(h.Subtask, h.Checkpoint).do(ctx, "inspect", func() (err error) {
		e, err = s.Sink.Inspect(ctx, h)
		return err
	})
	if err != nil {
		return stage.Evidence{}, err
	}
	return e, nil
}

func (s *faultySink) Publish(ctx context.Context, h runstate.Handle) error {
	return s.forArtifact(h.Subtask, h.Checkpoint).do(ctx, "publish", func() error { return s.Sink.Publish(ctx, h) })
}

func (s *faultySink) Abort(ctx context.Context, h runstate.Handle) error {
	return s.forArtifact(h.Subtask, h.Checkpoint).do(ctx, "abort", func() error { return s.Sink.Abort(ctx, h) })
}

func (s *faultySink) PutNote(ctx context.Context, name string, data []byte) error {
	return s.do(ctx, "put-note", func() error { return s.Sink.PutNote(ctx, name, data) })
}

func (s *faultySink) Note(ctx context.Context, name string) (data []byte, err error) {
	err = s.do(ctx, "note", func() (err error) {
		data, err = s.Sink.Note(ctx, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

func (s *faultySink) Late() time.Duration {
	if l, ok := s.Sink.(interface{ Late() time.Duration }); ok {
		return l.Late()
	}
	return 0
}

func (s *faultySink) Limits(ctx context.Context) (stage.Limits, error) {
	if l, ok := s.Sink.(stage.Limited); ok {
		return l.Limits(ctx)
	}
	return stage.Limits{}, nil
}

func (s *faultySink) Version(ctx context.Context, h runstate.Handle) (string, error) {
	if v, ok := s.Sink.(stage.Versioned); ok {
		return v.Version(ctx, h)
	}
	return "", nil
}

func (s *faultySink) Warnings() []message.Message {
	if w, ok := s.Sink.(stage.Warner); ok {
		return w.Warnings()
	}
	return nil
}

func (s *faultySink) PublishedBy(ctx context.Context, name string) (runstate.Token, error) {
	if r, ok := s.Sink.(stage.Recognizer); ok {
		return r.PublishedBy(ctx, name)
	}
	return "", nil
}

func (s *faultySink) Found(ctx context.Context) ([]stage.Found, error) {
	if f, ok := s.Sink.(stage.Finder); ok {
		return f.Found(ctx)
	}
	return nil, nil
}

func (s *faultySink) Marks(ctx context.Context) ([]string, error) {
	if f, ok := s.Sink.(stage.Finder); ok {
		return f.Marks(ctx)
	}
	return nil, nil
}

func (s *faultySink) Wide() int {
	if w, ok := s.Sink.(interface{ Wide() int }); ok {
		return w.Wide()
	}
	return 1
}

func (s *faultySink) Close() error {
	return s.do(context.Background(), "close", s.Sink.Close)
}

func (s *faultySink) Visible(ctx context.Context, run runstate.Token, folders string) (names []string, err error) {
	err = s.do(ctx, "visible", func() (err error) {
		if lister, ok := s.Sink.(stage.Lister); ok {
			names, err = lister.Visible(ctx, run, folders)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

func (s *faultySink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	return s.do(ctx, "sweep", func() error {
		if sweeper, ok := s.Sink.(stage.Sweeper); ok {
			return sweeper.Sweep(ctx, run, live)
		}
		return nil
	})
}

func (s *faultySink) Probe(ctx context.Context, run runstate.Token) error {
	return s.do(ctx, "probe", func() error {
		if prober, ok := s.Sink.(stage.Prober); ok {
			return prober.Probe(ctx, run)
		}
		return nil
	})
}

func (s *faultySink) Free(ctx context.Context) error {
	if set, ok := s.Sink.(stage.Set); ok {
		return set.Free(ctx)
	}
	return nil
}

func (s *faultySink) Supersede(run runstate.Token, files []string) {
	if swapper, ok := s.Sink.(stage.Swapper); ok {
		swapper.Supersede(run, files)
	}
}

func (s *faultySink) Ready(ctx context.Context) error {
	if set, ok := s.Sink.(stage.Set); ok {
		return s.do(ctx, "ready", func() error { return set.Ready(ctx) })
	}
	return nil
}

func (s *faultySink) Appear(ctx context.Context) error {
	if set, ok := s.Sink.(stage.Set); ok {
		return s.do(ctx, "appear", func() error { return set.Appear(ctx) })
	}
	return nil
}

func (s *faultySink) Vanish(ctx context.Context, run runstate.Token, files []string) error {
	if set, ok := s.Sink.(stage.Set); ok {
		return s.do(ctx, "vanish", func() error { return set.Vanish(ctx, run, files) })
	}
	return nil
}

func (s *faultySink) Manifests(ctx context.Context) ([]string, error) {
	if r, ok := s.Sink.(stage.Remover); ok {
		return r.Manifests(ctx)
	}
	return nil, errors.ErrUnsupported
}

func (s *faultySink) File(ctx context.Context, name string) (stage.File, error) {
	if r, ok := s.Sink.(stage.Remover); ok {
		return r.File(ctx, name)
	}
	return stage.File{}, errors.ErrUnsupported
}

func (s *faultySink) Remove(ctx context.Context, name string) error {
	if r, ok := s.Sink.(stage.Remover); ok {
		return s.do(ctx, "remove", func() error { return r.Remove(ctx, name) })
	}
	return errors.ErrUnsupported
}

// faultyBytes is of a destination that stages bytes.
type faultyBytes struct {
	faultySink
	bytes stage.Bytes
}

func (s *faultyBytes) Create(ctx context.Context, a runstate.Artifact) (w stage.ByteWriter, err error) {
	scoped := s.forArtifact(a.Subtask, a.Checkpoint)
	err = scoped.do(ctx, "create", func() (err error) {
		w, err = s.bytes.Create(ctx, a)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &faultyByteWriter{w, scoped}, nil
}

// Restage counts as a create call.
func (s *faultyBytes) Restage(ctx context.Context, a runstate.Artifact, lost runstate.Handle) (w stage.ByteWriter, err error) {
	r, ok := s.Sink.(stage.Restager)
	if !ok {
		return s.Create(ctx, a)
	}
	scoped := s.forArtifact(a.Subtask, a.Checkpoint)
	err = scoped.do(ctx, "create", func() (err error) {
		w, err = r.Restage(ctx, a, lost)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &faultyByteWriter{w, scoped}, nil
}

type faultyByteWriter struct {
	stage.ByteWriter
	sink *faultySink
}

func (w *faultyByteWriter) Write(p []byte) (n int, err error) {
	err = w.sink.do(context.Background(), "write", func() (err error) {
		n, err = w.ByteWriter.Write(p)
		return err
	})
	return n, err
}

func (w *faultyByteWriter) Prepare(ctx context.Context, rows int64, digest string) (runstate.Handle, error) {
	return w.sink.prepare(ctx, func() (runstate.Handle, error) { return w.ByteWriter.Prepare(ctx, rows, digest) })
}

func (s *faultySink) prepare(ctx context.Context, prepare func() (runstate.Handle, error)) (h runstate.Handle, err error) {
	err = s.do(ctx, "prepare", func() (err error) {
		h, err = prepare()
		return err
	})
	if err != nil {
		return runstate.Handle{}, err
	}
	return h, nil
}

func (w *faultyByteWriter) Discard(ctx context.Context) error {
	return w.sink.do(ctx, "discard", func() error { return w.ByteWriter.Discard(ctx) })
}

// ReadBack is that of the writer.
func (w *faultyByteWriter) ReadBack() (io.ReaderAt, int64, error) {
	if reader, ok := w.ByteWriter.(stage.ReadBack); ok {
		return reader.ReadBack()
	}
	return nil, 0, errors.ErrUnsupported
}

// faultyStager is of a destination that stages rows.
type faultyStager struct {
	faultySink
	stager stage.Stager
}

func (s *faultyStager) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (w stage.Writer, err error) {
	scoped := s.forArtifact(a.Subtask, a.Checkpoint)
	err = scoped.do(ctx, "create", func() (err error) {
		w, err = s.stager.Open(ctx, a, schema)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &faultyWriter{w, scoped}, nil
}

type faultyWriter struct {
	stage.Writer
	sink *faultySink
}

func (w *faultyWriter) Append(ctx context.Context, p format.Part) error {
	return w.sink.do(ctx, "write", func() error { return w.Writer.Append(ctx, p) })
}

func (w *faultyWriter) Prepare(ctx context.Context) (runstate.Handle, error) {
	return w.sink.prepare(ctx, func() (runstate.Handle, error) { return w.Writer.Prepare(ctx) })
}

func (w *faultyWriter) Discard(ctx context.Context) error {
	return w.sink.do(ctx, "discard", func() error { return w.Writer.Discard(ctx) })
}
