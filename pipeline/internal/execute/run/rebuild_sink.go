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
		return &droppedFile{}, nil
	}

	var w stage.ByteWriter
	err := stage.ErrNotReproduced
	if r.sink.Restager != nil {
		w, err = r.sink.Restager.Restage(ctx, a, old)
	} else if r.sink.Bytes != nil {
		w, err = r.sink.Bytes.Create(ctx, a)
	}
	return &rebuiltFile{ByteWriter: w, digest: old.Digest}, err
}

// Open implements stage.Stager.
func (r restager) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	old, ok := r.lost[runstate.HandleID{Sink: r.number, Name: a.Name()}]
	if !ok {
		return droppedRows{}, nil
	}

	if r.sink.RowRestager != nil {
		return r.sink.RowRestager.RestageRows(ctx, a, schema, old)
	}
	return r.sink.Stager.Open(ctx, a, schema)
}

// rebuiltFile is the second copy of a lost file. It is kept only if it equals the original.
type rebuiltFile struct {
	stage.ByteWriter
	digest string // the journaled digest of the original
	size   int64
}

func (f *rebuiltFile) Write(p []byte) (int, error) {
	f.size += int64(len(p))
	return f.ByteWriter.Write(p)
}

// Prepare makes the file durable if it has the original's digest. Otherwise it discards the file and
// returns a handle that matches no lost file, so the original stays lost.
func (f *rebuiltFile) Prepare(ctx context.Context, rows int64, digest string) (runstate.Handle, error) {
	if digest != f.digest {
		return runstate.Handle{Bytes: f.size}, f.Discard(ctx)
	}
	return f.ByteWriter.Prepare(ctx, rows, digest)
}

// droppedFile counts its bytes and stores nothing.
type droppedFile struct{ size int64 }

func (f *droppedFile) Write(p []byte) (int, error) {
	f.size += int64(len(p))
	return len(p), nil
}

func (f *droppedFile) Prepare(context.Context, int64, string) (runstate.Handle, error) {
	return runstate.Handle{Bytes: f.size}, nil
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
