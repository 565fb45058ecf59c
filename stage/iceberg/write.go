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
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/regroup"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func (s *sink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	return s.RestageRows(ctx, a, schema, runstate.Handle{})
}

func (s *sink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	w, err := s.newWriter(ctx, a, schema, lost)
	if err != nil {
		return nil, err
	}
	return w, nil
}

func (s *sink) newWriter(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (*writer, error) {
	l, err := s.layout(ctx, schema)
	if err != nil {
		return nil, err
	}
	dir, err := s.storage.directory(ctx, dataDir(s.opened), true)
	if err != nil {
		return nil, err
	}
	w := s.writerIn(ctx, l, dir, a)
	w.rebuilds = lost.Digest != ""
	return w, nil
}

func (s *sink) writerIn(ctx context.Context, l *layout, dir stage.Directory, a runstate.Artifact) *writer {
	w := &writer{layout: l, ctx: ctx, sink: s, dir: dir, artifact: a, open: map[string]*openFile{}}
	w.rows = regroup.New(regroup.Config{Files: w, Columns: l.stored.Columns, PieceBytes: s.PartBytes(), MaxFileBytes: l.maxFileBytes,
		MaxOpen: s.maxOpen, Workers: min(runtime.GOMAXPROCS(0), width), Width: width, Unbuffered: !l.regroup, TempDir: s.spillDir})
	return w
}

// writer stages the data files of one artifact. Only Append, which runs in source order, starts and
// ends files.
type writer struct {
	*layout
	ctx      context.Context // outlives the uploads
	sink     *sink
	dir      stage.Directory
	artifact runstate.Artifact
	rebuilds bool // the artifact replaces a lost copy

	rows  *regroup.Writer
	files []*openFile          // in order of creation
	open  map[string]*openFile // by partition key
	parts int
	size  int64
}

// openFile counts and hashes what its encoder writes.
type openFile struct {
	stage.ByteWriter // nil once the file is finished
	dir              stage.Directory
	staged           dataFile
	encoder          format.Encoder
	hasher           *runstate.Hasher
	content          smallCopy
	key              string
	index            int // in writer.files
	lastPart         int // that had rows for it
	rows, size       int64
}

func (w *writer) NewPart() format.Part { return &part{layout: w.layout, Part: w.rows.NewPart()} }

func (w *writer) Size() int64 { return w.size }

func (w *writer) Append(ctx context.Context, p format.Part) error {
	return w.rows.Append(ctx, p.(*part).Part)
}

// NewPiece implements regroup.Files.
func (w *writer) NewPiece(string) (format.Part, error) { return w.newPart(), nil }

// Detach implements regroup.Files.
func (w *writer) Detach(key string) func(context.Context) error {
	f := w.open[key]
	delete(w.open, key)
	return func(ctx context.Context) error { return w.finish(ctx, f) }
}

// AppendPieces implements regroup.Files.
func (w *writer) AppendPieces(ctx context.Context, pieces []*regroup.Piece) error {
	w.parts++

	// Open partitions go first, so that none is closed just before it is needed.
	var first, rest []*regroup.Piece
	for _, piece := range pieces {
		if w.open[piece.Key] != nil {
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
		f.rows += piece.Rows
		f.size += piece.Size()
		f.lastPart = w.parts
		w.size += piece.Size()
		if err := f.encoder.Append(piece.Part); err != nil {
			return fmt.Errorf("write %s: %w", w.artifact.Name(), err)
		}
	}
	return ctx.Err()
}

// fileFor returns an open file of the piece's partition that has room for it.
func (w *writer) fileFor(ctx context.Context, p *regroup.Piece) (*openFile, error) {
	f := w.open[p.Key]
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
		if err := w.Detach(f.key)(ctx); err != nil {
			return nil, err
		}
	}
	return w.create(p)
}

// completesEarly reports whether a directory's files are completed before they are journaled, because an
// unfinished upload could not be found again.
func (w *writer) completesEarly(dir stage.Directory) bool {
	_, bare := dir.(bareDirectory)
	return bare || w.sink.vended
}

func (w *writer) extension(plain string) string {
	// Files of the lost copy, or those that a killed attempt has completed, may have the plain names.
	mayHaveCompleted := w.artifact.Attempt > 1 && w.completesEarly(w.dir)
	if w.rebuilds || mayHaveCompleted {
		return fmt.Sprintf("r%d.%s", w.artifact.Attempt, plain)
	}
	return plain
}

func (w *writer) create(p *regroup.Piece) (_ *openFile, err error) {
	a := w.artifact
	a.Part = len(w.files) + 1
	a.Ext = w.extension("parquet")
	values := partitionValues(p.Key)
	a.Folder, err = w.folder(values)
	if err != nil {
		return nil, err
	}
	if w.sink.tableBucket() { // it may refuse an escaped name, and readers find partitions in the manifests
		a.Folder = ""
	}

	f := &openFile{dir: w.dir, staged: dataFile{Partition: values}, hasher: runstate.NewHasher(), key: p.Key, index: len(w.files)}
	f.ByteWriter, err = w.dir.Create(w.ctx, a)
	if err != nil {
		return nil, fmt.Errorf("stage %s: %w", a.Name(), err)
	}
	w.open[p.Key] = f
	w.files = append(w.files, f)
	f.encoder, err = w.format.NewEncoder(io.MultiWriter(f, f.hasher, &f.content), format.Target{Schema: &w.stored, Meta: [][2]string{{summaryRun, string(a.Run)}}})
	return f, err
}

// finish writes a file's footer and makes it durable.
func (w *writer) finish(ctx context.Context, f *openFile) error {
	var h runstate.Handle
	var err error
	if f.encoder != nil { // a key file has none
		err = f.encoder.Close()
	}
	if err == nil {
		h, err = f.Prepare(ctx, f.rows, f.hasher.Digest())
	}
	if err == nil && w.completesEarly(f.dir) {
		err = f.dir.Publish(ctx, h)
	}
	if err != nil {
		return fmt.Errorf("prepare %s: %w", w.artifact.Name(), err)
	}

	if !f.content.exceeded && !w.sink.storage.setsStorageClass() {
		location := dataDir(w.sink.opened)
		if f.encoder == nil {
			location = w.sink.workDir(location)
		}
		w.sink.storage.remember(location+"/"+h.Name, f.content.data)
	}
	if !w.completesEarly(f.dir) {
		w.sink.fresh.Store(h.ID(), freshPrepared)
	}

	*f = openFile{dir: f.dir, staged: dataFile{Handle: h, Partition: f.staged.Partition}} // releases its buffers
	return nil
}

func (w *writer) Prepare(ctx context.Context) (runstate.Handle, error) { return w.prepare(ctx, nil) }

// prepare finishes the open files, and returns the artifact's handle. keys is nil except for an upsert.
func (w *writer) prepare(ctx context.Context, keys *keyFile) (runstate.Handle, error) {
	defer w.rows.Close()
	if err := w.rows.Flush(ctx); err != nil {
		return runstate.Handle{}, err
	}
	open := slices.Collect(maps.Values(w.open))
	if err := parallel(len(open), func(i int) error { return w.finish(ctx, open[i]) }); err != nil {
		return runstate.Handle{}, err
	}

	a := w.artifact
	h := runstate.Handle{Name: a.Name(), Sink: a.Sink, Attempt: a.Attempt, Subtask: a.Subtask, Checkpoint: a.Checkpoint, Place: w.sink.to, Backend: backendName}
	var digests []byte
	var files []dataFile
	for _, finished := range w.files {
		f := finished.staged
		files = append(files, f)
		h.Rows += f.Rows
		h.Bytes += f.Bytes
		digests = append(digests, f.Digest...)
	}

	// The digest of one file is its own. Any other number of files has the digest of their digests.
	h.Digest = string(digests)
	if len(w.files) != 1 {
		h.Digest = runstate.DigestOf(digests)
	}

	w.sink.artifactCount.Add(1)
	var err error
	h.Payload, err = json.Marshal(payload{Identity: w.sink.Identity(), Dir: dataDir(w.sink.opened), Schema: w.schemaID, Spec: w.specID, Files: files,
		Keys: keys, Edits: w.sink.editsFor(w.source)})
	return h, err
}

func (w *writer) Discard(ctx context.Context) (err error) {
	w.rows.Close()
	for _, f := range w.files {
		err = errors.Join(err, w.discard(ctx, f))
	}
	return err
}

func (w *writer) discard(ctx context.Context, f *openFile) error {
	if f.ByteWriter != nil {
		return f.Discard(ctx)
	}
	return ignore(f.dir.Abort(ctx, f.staged.Handle), stage.ErrPublished)
}

// width is how many files are worked on at once.
const width = 8

// parallel calls do for 0 to n-1, a few at a time, and returns the first error.
func parallel(n int, do func(i int) error) error {
	group, failed := errgroup.WithContext(context.Background())
	group.SetLimit(width)
	for i := 0; i < n && failed.Err() == nil; i++ {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}
