package task

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/regroup"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// partitioned is an output with Hive partitioning. When maxOpen partitions are open, it closes one
// to make room, and later rows of that partition go to a new file. Only Append, which runs in
// source order, decides that, so the files do not depend on the number of workers.
type partitioned struct {
	opener
	plan.Partitioning
	rows     *regroup.Writer
	maxOpen  int
	reopened func() // called when a closed partition receives more rows

	mu    sync.Mutex        // guards all of the following but order
	files map[string]output // open outputs, by directory
	// first is the first output opened. It also provides the buffers of partitions that are not open.
	first output

	order  []string            // partitions that hold rows and are open, least recently used first
	closed map[string]int      // number of closed files, by directory
	done   [][]runstate.Handle // in the order of Detach
}

func (f *partitioned) NewPart() format.Part {
	return &partitionedPart{Part: f.rows.NewPart(), to: f, cursors: make([]columnar.Cursor, len(f.By)), places: map[string]int32{}}
}

// NewPiece implements regroup.Files.
func (f *partitioned) NewPiece(folder string) (_ format.Part, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.first == nil {
		if f.first, err = f.outputFor(folder); err != nil {
			return nil, err
		}
	}
	if o := f.files[folder]; o != nil {
		return o.NewPart(), nil
	}
	return f.first.NewPart(), nil
}

// in returns a partition's output, opening it if necessary. The caller holds f.mu.
func (f *partitioned) outputFor(folder string) (output, error) {
	if o := f.files[folder]; o != nil {
		return o, nil
	}
	of := f.opener
	of.artifact.Folder = folder
	if n := f.closed[folder]; n > 0 {
		f.reopened()
		// rolling increments the number itself
		of.artifact.Part = n
		if of.limit == 0 {
			of.artifact.Part++
		}
	}
	o, err := of.open()
	if err != nil {
		return nil, err
	}
	f.files[folder] = o
	return o, nil
}

func (f *partitioned) Append(ctx context.Context, p format.Part) error {
	return f.rows.Append(ctx, p.(*partitionedPart).Part)
}

// AppendPieces implements regroup.Files.
func (f *partitioned) AppendPieces(ctx context.Context, pieces []*regroup.Piece) error {
	places := map[string]int{}
	for i, piece := range pieces {
		places[piece.Key] = i
	}
	var idle, used []string
	wasOpen := make([]bool, len(pieces))
	for _, folder := range f.order {
		i, ok := places[folder]
		if !ok {
			idle = append(idle, folder)
			continue
		}
		if err := f.appendPiece(ctx, pieces[i]); err != nil {
			return err
		}
		used = append(used, folder)
		wasOpen[i] = true
	}
	for i, piece := range pieces {
		if wasOpen[i] {
			continue
		}
		if len(idle)+len(used) >= max(f.maxOpen, 1) {
			// If this part uses every open partition, closing the newest keeps the others open.
			var victim string
			if len(idle) > 0 {
				victim, idle = idle[0], idle[1:]
			} else {
				victim, used = used[len(used)-1], used[:len(used)-1]
			}
			if err := f.Detach(victim)(ctx); err != nil {
				return err
			}
		}
		if err := f.appendPiece(ctx, piece); err != nil {
			return err
		}
		used = append(used, piece.Key)
	}
	f.order = append(idle, used...)
	return nil
}

func (f *partitioned) appendPiece(ctx context.Context, p *regroup.Piece) error {
	f.mu.Lock()
	o, err := f.outputFor(p.Key)
	f.mu.Unlock()
	if err != nil {
		return err
	}
	return o.Append(ctx, p.Part)
}

// Detach implements regroup.Files.
func (f *partitioned) Detach(folder string) func(context.Context) error {
	f.order = slices.DeleteFunc(f.order, func(open string) bool { return open == folder })
	f.mu.Lock()
	defer f.mu.Unlock()
	o, slot := f.files[folder], len(f.done)
	delete(f.files, folder)
	f.done = append(f.done, nil)
	return func(ctx context.Context) error {
		handles, err := o.Prepare(ctx)
		f.mu.Lock()
		defer f.mu.Unlock()
		if err != nil {
			f.files[folder] = o // for Discard
			return err
		}
		f.closed[folder] += len(handles)
		f.done[slot] = handles
		return nil
	}
}

// Prepare prepares the partitions with the sink's concurrency.
func (f *partitioned) Prepare(ctx context.Context) ([]runstate.Handle, error) {
	defer f.rows.Close()
	if err := f.rows.Flush(ctx); err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(f.files))
	var preparing errgroup.Group
	preparing.SetLimit(publish.Width(f.sink))
	for _, name := range names {
		prepare := f.Detach(name)
		preparing.Go(func() error { return prepare(ctx) })
	}
	err := preparing.Wait()
	return slices.Concat(f.done...), err
}

func (f *partitioned) Discard(ctx context.Context) error {
	f.rows.Close()
	errs := []error{abortAll(ctx, f.sink, slices.Concat(f.done...))}
	for _, o := range f.files {
		errs = append(errs, o.Discard(ctx))
	}
	return errors.Join(errs...)
}
