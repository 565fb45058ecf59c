package run

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// lostOnly returns a copy of a sink that stages only the lost files and drops all others. Rebuilding
// needs that, because it has to encode a whole checkpoint again. number is the sink's index in the
// run.
func lostOnly(sink *features.Sink, number int, lost map[runstate.HandleID]runstate.Handle) *features.Sink {
	c := WithoutAbort(sink)
	c.Batcher = nil // the copy may stage nothing, and then has nothing to sync

	r := restager{sink: sink, number: number, lost: lost}
	if sink.Stager != nil {
		c.Stager = r
	} else {
		c.Bytes = r
	}
	return c
}

// Discarding returns a sink that drops all rows.
func Discarding() *features.Sink { return WithoutAbort(&features.Sink{Stager: restager{}}) }

// WithoutAbort returns a copy of a sink that keeps its staged files when told to abort them. Another
// process may have adopted a rebuilt file; if not, the file is removed when the run ends.
func WithoutAbort(sink *features.Sink) *features.Sink {
	c := *sink
	c.Sink = noAbortSink{sink.Sink}
	return &c
}

// noAbortSink is a sink whose Abort does nothing.
type noAbortSink struct{ stage.Sink }

func (noAbortSink) Abort(context.Context, runstate.Handle) error { return nil }

// restager stages second copies of lost files, and drops the data of every other file.
type restager struct {
	sink   *features.Sink
	number int // the sink's index in the run
	lost   map[runstate.HandleID]runstate.Handle
}

// Create implements stage.Bytes. It returns stage.ErrNotReproduced if the file is lost and the sink
// has no way to stage it again.
func (r restager) Create(ctx context.Context, a runstate.Artifact) (stage.ByteWriter, error) {
	old, ok := r.lost[runstate.HandleID{Sink: r.number, Name: a.Name()}]
	if !ok {
		return &droppedFile{runstate.Handle{Sink: a.Sink, Name: a.Name()}}, nil
	}

	switch {
	case r.sink.Restager != nil:
		return r.sink.Restager.Restage(ctx, a, old)
	case r.sink.Bytes != nil:
		return r.sink.Bytes.Create(ctx, a)
	}
	return nil, stage.ErrNotReproduced
}

// Open implements stage.Stager.
func (r restager) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	old, ok := r.lost[runstate.HandleID{Sink: r.number, Name: a.Name()}]
	if !ok {
		return droppedRows{}, nil
	}

	if r.sink.Table != nil {
		return r.sink.Table.RestageRows(ctx, a, schema, old)
	}
	return r.sink.Stager.Open(ctx, a, schema)
}

// droppedFile counts its bytes and stores nothing.
type droppedFile struct{ handle runstate.Handle }

func (f *droppedFile) Write(p []byte) (int, error) {
	f.handle.Bytes += int64(len(p))
	return len(p), nil
}

// Prepare returns a handle that shows how the unit's rows were divided among its files.
func (f *droppedFile) Prepare(_ context.Context, rows int64, _ string) (runstate.Handle, error) {
	f.handle.Rows = rows
	return f.handle, nil
}

func (*droppedFile) Discard(context.Context) error { return nil }

// droppedRows is a stage.Writer and a format.Part that ignores its rows.
type droppedRows struct{}

func (droppedRows) NewPart() format.Part { return droppedRows{} }

func (droppedRows) Encode(*columnar.Batch) error { return nil }

func (droppedRows) End() error { return nil }

func (droppedRows) Size() int64 { return 0 }

func (droppedRows) Append(context.Context, format.Part) error { return nil }

func (droppedRows) Prepare(context.Context) (runstate.Handle, error) { return runstate.Handle{}, nil }

func (droppedRows) Discard(context.Context) error { return nil }
