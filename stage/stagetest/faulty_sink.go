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

// Sink wraps an open stage.Directory or stage.Table. The result has some optional interfaces even if the
// destination lacks them. They then do nothing.
func (f *Faults) Sink(s stage.Sink, to string) stage.Sink {
	wrapped := faultySink{Sink: s, faults: f, to: to}
	switch s := s.(type) {
	case stage.Directory:
		// MarkLister has no neutral default: an empty listing would hide committed keys.
		if lister, ok := s.(stage.MarkLister); ok {
			return struct {
				*faultyDirectory
				stage.MarkLister
			}{&faultyDirectory{wrapped, s}, lister}
		}
		return &faultyDirectory{wrapped, s}
	case stage.Table:
		return &faultyTable{wrapped, s, s}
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

func (s *faultySink) Close() error {
	return s.do(context.Background(), "close", s.Sink.Close)
}

func (s *faultySink) Visible(ctx context.Context, run runstate.Token, folders string) (names []string, err error) {
	err = s.do(ctx, "visible", func() (err error) {
		names, err = s.Sink.Visible(ctx, run, folders)
		return err
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

func (s *faultySink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	return s.do(ctx, "sweep", func() error {
		return s.Sink.Sweep(ctx, run, live)
	})
}

func (s *faultySink) Free(ctx context.Context) error {
	if set, ok := s.Sink.(stage.Set); ok {
		return set.Free(ctx)
	}
	return nil
}

func (s *faultySink) Supersede(run runstate.Token, files []string) {
	if swapper, ok := s.Sink.(stage.Set); ok {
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

// faultyDirectory wraps a stage.Directory.
type faultyDirectory struct {
	faultySink
	dir stage.Directory
}

func (s *faultyDirectory) Wide() int { return s.dir.Wide() }

func (s *faultyDirectory) Found(ctx context.Context) ([]stage.Found, error) { return s.dir.Found(ctx) }

func (s *faultyDirectory) Marks(ctx context.Context) ([]string, error) { return s.dir.Marks(ctx) }

func (s *faultyDirectory) Probe(ctx context.Context, run runstate.Token) error {
	return s.do(ctx, "probe", func() error { return s.dir.Probe(ctx, run) })
}

func (s *faultyDirectory) File(ctx context.Context, name string) (stage.File, error) {
	return s.dir.File(ctx, name)
}

func (s *faultyDirectory) Remove(ctx context.Context, name string) error {
	return s.do(ctx, "remove", func() error { return s.dir.Remove(ctx, name) })
}

func (s *faultyDirectory) RemoveHidden(ctx context.Context, name string) error {
	return s.dir.RemoveHidden(ctx, name)
}

func (s *faultyDirectory) Walk(ctx context.Context, dir string, visit func(stage.Entry)) error {
	return s.dir.Walk(ctx, dir, visit)
}

func (s *faultyDirectory) Subdirectories(ctx context.Context, dir, prefix string) ([]string, error) {
	return s.dir.Subdirectories(ctx, dir, prefix)
}

func (s *faultyDirectory) Create(ctx context.Context, a runstate.Artifact) (w stage.ByteWriter, err error) {
	scoped := s.forArtifact(a.Subtask, a.Checkpoint)
	err = scoped.do(ctx, "create", func() (err error) {
		w, err = s.dir.Create(ctx, a)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &faultyByteWriter{w, scoped}, nil
}

// Restage counts as a create call.
func (s *faultyDirectory) Restage(ctx context.Context, a runstate.Artifact, lost runstate.Handle) (w stage.ByteWriter, err error) {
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

// faultyTable wraps a stage.Table.
type faultyTable struct {
	faultySink
	stage.MarkLister
	table stage.Table
}

func (s *faultyTable) CheckSchema(ctx context.Context, schema *columnar.Schema) error {
	return s.table.CheckSchema(ctx, schema)
}

func (s *faultyTable) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	return s.table.RestageRows(ctx, a, schema, lost)
}

func (s *faultyTable) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (w stage.Writer, err error) {
	scoped := s.forArtifact(a.Subtask, a.Checkpoint)
	err = scoped.do(ctx, "create", func() (err error) {
		w, err = s.table.Open(ctx, a, schema)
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
