//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func (s *sink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	return s.RestageRows(ctx, a, schema, runstate.Handle{})
}

func (s *sink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	l, err := s.layout(ctx, schema)
	if err == nil && lost.Digest != "" {
		l, err = l.reproducing(lost)
	}
	if err != nil {
		return nil, err
	}
	dir, err := s.storage.directory(ctx, dataDir(s.opened), true)
	if err != nil {
		return nil, err
	}
	return &writer{layout: l, ctx: ctx, sink: s, dir: dir, artifact: a, digest: lost.Digest, open: map[string]*openFile{}}, nil
}

// writer stages the data files of one artifact. Only Append, which runs in source order, starts and
// ends files, so a rebuild produces the same ones.
type writer struct {
	*layout
	ctx      context.Context // outlives the uploads
	sink     *sink
	dir      directory
	artifact runstate.Artifact
	digest   string // that a rebuilt artifact must have

	files []dataFile           // in order of creation; an open file has no handle yet
	open  map[string]*openFile // by partition key
	parts int
	size  int64
}

// openFile counts and hashes what its encoder writes.
type openFile struct {
	stage.ByteWriter
	encoder    format.Encoder
	hasher     *runstate.Hasher
	key        string
	index      int // in writer.files
	lastPart   int // that had rows for it
	rows, size int64
}

func (w *writer) NewPart() format.Part { return &part{layout: w.layout, indexes: map[string]int32{}} }

func (w *writer) Size() int64 { return w.size }

func (w *writer) Append(ctx context.Context, p format.Part) error {
	w.parts++
	// Open partitions go first, so that none is closed just before it is needed.
	var first, rest []*piece
	for _, piece := range p.(*part).pieces {
		if w.open[piece.key] != nil {
			first = append(first, piece)
		} else {
			rest = append(rest, piece)
		}
	}
	for _, piece := range append(first, rest...) {
		f, err := w.fileFor(ctx, piece)
		if err != nil {
			return err
		}
		f.rows, f.size, f.lastPart = f.rows+piece.rows, f.size+piece.Size(), w.parts
		w.size += piece.Size()
		if err := f.encoder.Append(piece.Part); err != nil {
			return fmt.Errorf("write %s: %w", w.artifact.Name(), err)
		}
	}
	return ctx.Err()
}

// fileFor returns an open file of the piece's partition that has room for it.
func (w *writer) fileFor(ctx context.Context, p *piece) (*openFile, error) {
	f := w.open[p.key]
	if f != nil && f.size+p.Size() <= w.maxFileBytes {
		return f, nil
	}
	if f == nil && len(w.open) >= w.sink.maxOpen {
		// Close the least recently used file. If every part uses them all, closing the newest lets
		// the others grow.
		f = slices.MinFunc(slices.Collect(maps.Values(w.open)), func(a, b *openFile) int {
			return cmp.Or(a.lastPart-b.lastPart, b.index-a.index)
		})
	}
	if f != nil {
		if err := w.finish(ctx, f); err != nil {
			return nil, err
		}
		delete(w.open, f.key)
	}
	return w.create(p)
}

func (w *writer) create(p *piece) (_ *openFile, err error) {
	a := w.artifact
	a.Part, a.Ext = len(w.files)+1, "parquet"
	if w.digest != "" { // files of the lost copy may have the plain names
		a.Ext = fmt.Sprintf("r%d.parquet", a.Attempt)
	}
	if a.Folder, err = w.folder(p.values); err != nil {
		return nil, err
	}
	f := &openFile{hasher: runstate.NewHasher(), key: p.key, index: len(w.files)}
	if f.ByteWriter, err = w.dir.Create(w.ctx, a); err != nil {
		return nil, fmt.Errorf("stage %s: %w", a.Name(), err)
	}
	w.open[p.key], w.files = f, append(w.files, dataFile{Partition: p.values})
	f.encoder, err = w.format.NewEncoder(io.MultiWriter(f, f.hasher), format.Target{Schema: &w.stored, Meta: [][2]string{{summaryRun, string(a.Run)}}})
	return f, err
}

// finish writes a file's footer and makes it durable.
func (w *writer) finish(ctx context.Context, f *openFile) error {
	var h runstate.Handle
	err := f.encoder.Close()
	if err == nil {
		h, err = f.Prepare(ctx, f.rows, f.hasher.Digest())
	}
	if err == nil && w.sink.vended { // such credentials may not be able to find an unfinished upload again
		err = w.dir.Publish(ctx, h)
	}
	if err != nil {
		return fmt.Errorf("prepare %s: %w", w.artifact.Name(), err)
	}
	w.files[f.index].Handle = h
	return nil
}

func (w *writer) Prepare(ctx context.Context) (runstate.Handle, error) {
	open := slices.Collect(maps.Values(w.open))
	if err := parallel(len(open), func(i int) error { return w.finish(ctx, open[i]) }); err != nil {
		return runstate.Handle{}, err
	}
	a, m := w.artifact, w.sink.opened
	h := runstate.Handle{Name: a.Name(), Sink: a.Sink, Attempt: a.Attempt, Subtask: a.Subtask, Checkpoint: a.Checkpoint, Place: w.sink.to, Backend: backendName}
	var digests []byte
	for _, f := range w.files {
		h.Rows, h.Bytes, digests = h.Rows+f.Rows, h.Bytes+f.Bytes, append(digests, f.Digest...)
	}
	if h.Digest = string(digests); len(w.files) != 1 {
		h.Digest = runstate.DigestOf(digests)
	}
	if w.digest != "" && w.digest != h.Digest {
		return runstate.Handle{}, stage.ErrNotReproduced
	}
	var err error
	h.Payload, err = json.Marshal(payload{Identity: w.sink.Identity(), Dir: dataDir(m), Schema: w.schemaID, Spec: w.specID, Files: w.files,
		Revision: w.revision, Edits: w.sink.editsFor(w.source)})
	return h, err
}

func (w *writer) Discard(ctx context.Context) (err error) {
	for _, f := range w.open {
		if w.files[f.index].Name == "" {
			err = errors.Join(err, f.Discard(ctx))
		}
	}
	for _, f := range w.files {
		if f.Name != "" {
			err = errors.Join(err, ignore(w.dir.Abort(ctx, f.Handle), stage.ErrPublished))
		}
	}
	return err
}

// parallel calls do for 0 to n-1, a few at a time, and returns the first error.
func parallel(n int, do func(i int) error) error {
	group, failed := errgroup.WithContext(context.Background())
	group.SetLimit(8)
	for i := 0; i < n && failed.Err() == nil; i++ {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}
