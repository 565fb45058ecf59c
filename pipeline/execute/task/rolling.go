package task

import (
	"context"
	"errors"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/regroup"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// output is a unit's files at one sink. It has the lifecycle of a stage.Writer.
type output interface {
	NewPart() format.Part
	Append(ctx context.Context, p format.Part) error
	Prepare(ctx context.Context) ([]runstate.Handle, error)
	Discard(ctx context.Context) error
}

// single is an output of one file.
type single struct{ stage.Writer }

func (s single) Prepare(ctx context.Context) ([]runstate.Handle, error) {
	h, err := s.Writer.Prepare(ctx)
	return []runstate.Handle{h}, err
}

// opener opens a unit's files in one directory.
type opener struct {
	ctx      context.Context // must outlive the files
	sink     *features.Sink
	schema   *columnar.Schema
	artifact runstate.Artifact
	limit    int64 // maximum file size; 0 is unlimited
}

func (o opener) open() (output, error) {
	if o.limit > 0 {
		f := &rolling{opener: o}
		return f, f.next()
	}
	w, err := o.sink.Stager.Open(o.ctx, o.artifact, o.schema)
	return single{w}, err
}

// output opens a unit's output at one sink.
func (s *subtask) output(o opener) (output, error) {
	spec := s.Plan.Sinks[o.artifact.Sink]
	if len(spec.PartitionBy) == 0 {
		return o.open()
	}

	f := &partitioned{opener: o, maxOpen: spec.MaxFolders, files: map[string]output{},
		closed: map[string]int{}, reopened: s.warnSmallFiles}
	var err error
	f.Partitioning, f.schema, err = spec.Partitioning(o.schema)
	if err != nil {
		return nil, err
	}

	f.rows = regroup.New(regroup.Config{Files: f, Columns: f.schema.Columns, PieceBytes: s.partBytes, MaxFileBytes: o.limit,
		MaxOpen: f.maxOpen, Workers: len(s.workers), Width: publish.Width(o.sink), Unbuffered: !s.Plan.Regroup, TempDir: s.Plan.TempDir()})
	return f, nil
}

// rolling starts a new file whenever the next part would exceed the size limit.
type rolling struct {
	opener
	began bool // the current file has rows
	ended []runstate.Handle

	last   stage.Writer // the current file; replaced under mu
	isOpen bool         // it is neither prepared nor discarded
	mu     sync.Mutex
}

// next opens the next file.
func (f *rolling) next() error {
	f.artifact.Part++
	w, err := f.sink.Stager.Open(f.ctx, f.artifact, f.schema)
	if err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.last, f.isOpen, f.began = w, true, false
	return nil
}

// end prepares the current file.
func (f *rolling) end(ctx context.Context) error {
	h, err := f.last.Prepare(ctx)
	if err != nil {
		return err
	}
	f.ended, f.isOpen = append(f.ended, h), false
	return nil
}

func (f *rolling) NewPart() format.Part {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last.NewPart()
}

func (f *rolling) Append(ctx context.Context, p format.Part) error {
	if f.began && f.last.Size()+p.Size() > f.limit {
		if err := f.end(ctx); err != nil {
			return err
		}
		if err := f.next(); err != nil {
			return err
		}
	}

	f.began = true
	return f.last.Append(ctx, p)
}

func (f *rolling) Prepare(ctx context.Context) ([]runstate.Handle, error) {
	err := f.end(ctx)
	return f.ended, err
}

func (f *rolling) Discard(ctx context.Context) error {
	errs := []error{abortAll(ctx, f.sink, f.ended)}
	if f.isOpen {
		errs = append(errs, f.last.Discard(ctx))
	}
	return errors.Join(errs...)
}

// abortAll deletes prepared files that were never journaled.
func abortAll(ctx context.Context, sink *features.Sink, handles []runstate.Handle) error {
	var errs []error
	for _, h := range handles {
		errs = append(errs, sink.Abort(ctx, h))
	}
	return errors.Join(errs...)
}
