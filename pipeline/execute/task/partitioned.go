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
	rows     *regroup.Writer // groups the rows by partition, and calls back to write them
	maxOpen  int
	reopened func() // called when a closed partition receives more rows

	mu    sync.Mutex        // guards all of the following but order
	files map[string]output // open outputs, by directory
	// first is the first output opened. It also provides the buffers of partitions that are not open.
	first output

	order  []string            // partitions that hold rows and are open, least recently used first
	closed map[string]int      // number of closed files, by directory
	done   [][]runstate.Handle // the prepared files, in the order of the calls to Detach
}

// NewPart returns an encoder that routes each row to its partition.
func (f *partitioned) NewPart() format.Part {
	return &partitionedPart{Part: f.rows.NewPart(), to: f, cursors: make([]columnar.Cursor, len(f.By)), places: map[string]int32{}}
}

// NewPiece implements regroup.Files. It returns an encoder for a piece: some rows of one partition.
// Workers call it in any order, so it opens no output but the first.
func (f *partitioned) NewPiece(folder string) (_ format.Part, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.first == nil {
		f.first, err = f.outputFor(folder)
		if err != nil {
			return nil, err
		}
	}

	if o := f.files[folder]; o != nil {
		return o.NewPart(), nil
	}
	return f.first.NewPart(), nil
}

// outputFor returns a partition's output, opening it if necessary. The caller holds f.mu.
func (f *partitioned) outputFor(folder string) (output, error) {
	if o := f.files[folder]; o != nil {
		return o, nil
	}

	o, err := f.openerFor(folder).open()
	if err != nil {
		return nil, err
	}
	f.files[folder] = o
	return o, nil
}

// openerFor returns the opener of a partition's next file. The caller holds f.mu.
func (f *partitioned) openerFor(folder string) opener {
	of := f.opener
	of.artifact.Folder = folder

	// A partition that was closed continues with the next file number. With a size limit, the
	// rolling output increments the number itself.
	if n := f.closed[folder]; n > 0 {
		f.reopened()
		of.artifact.Part = n
		if of.limit == 0 {
			of.artifact.Part++
		}
	}
	return of
}

// Append adds the rows of a part from NewPart to their partitions.
func (f *partitioned) Append(ctx context.Context, p format.Part) error {
	return f.rows.Append(ctx, p.(*partitionedPart).Part)
}

// AppendPieces implements regroup.Files. It writes pieces of distinct partitions to their files, and
// closes other partitions as needed to stay within maxOpen.
func (f *partitioned) AppendPieces(ctx context.Context, pieces []*regroup.Piece) error {
	places := map[string]int{}
	for i, piece := range pieces {
		places[piece.Key] = i
	}

	// Write to the partitions that are already open first. The idle ones get no rows in this call.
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

	// Open the other partitions. To make room, close the least recently used idle one.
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

// appendPiece writes a piece to its partition's output, opening that if necessary.
func (f *partitioned) appendPiece(ctx context.Context, p *regroup.Piece) error {
	f.mu.Lock()
	o, err := f.outputFor(p.Key)
	f.mu.Unlock()
	if err != nil {
		return err
	}
	return o.Append(ctx, p.Part)
}

// Detach implements regroup.Files. It takes a partition out of the open ones, and returns a function
// that makes the partition's files durable.
func (f *partitioned) Detach(folder string) func(context.Context) error {
	f.order = slices.DeleteFunc(f.order, func(open string) bool { return open == folder })

	f.mu.Lock()
	defer f.mu.Unlock()

	// Reserve a place in f.done now, because the returned functions may finish in any order.
	o, slot := f.files[folder], len(f.done)
	delete(f.files, folder)
	f.done = append(f.done, nil)

	return func(ctx context.Context) error { return f.finish(ctx, folder, o, slot) }
}

// finish makes a detached output durable, and stores its handles at a reserved place in f.done.
func (f *partitioned) finish(ctx context.Context, folder string, o output, slot int) error {
	handles, err := o.Prepare(ctx)
	if err != nil {
		f.keepForDiscard(folder, o)
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed[folder] += len(handles)
	f.done[slot] = handles
	return nil
}

// keepForDiscard puts a detached output back after a failure, so that Discard finds it.
func (f *partitioned) keepForDiscard(folder string, o output) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.files[folder] = o
}

// AppendLast implements regroup.Finisher. It produces the same files as AppendPieces and Detach.
func (f *partitioned) AppendLast(ctx context.Context, piece *regroup.Piece) (func(context.Context) error, error) {
	folder := piece.Key

	f.mu.Lock()
	isOpen := f.files[folder] != nil
	f.mu.Unlock()

	needsRoom := len(f.order) >= max(f.maxOpen, 1)
	if isOpen || needsRoom {
		if err := f.AppendPieces(ctx, []*regroup.Piece{piece}); err != nil {
			return nil, err
		}
		return f.Detach(folder), nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.openerFor(folder)
	slot := len(f.done)
	f.done = append(f.done, nil)

	return func(ctx context.Context) error {
		o, err := next.open()
		if err != nil {
			return err
		}

		if err := o.Append(ctx, piece.Part); err != nil {
			f.keepForDiscard(folder, o)
			return err
		}
		return f.finish(ctx, folder, o, slot)
	}, nil
}

// Prepare writes the buffered rows and makes all files durable, with as much concurrency as the sink
// allows. It returns the handles of all files, including those that were closed earlier.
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

// Discard deletes the files of all partitions, whether they are open or already prepared.
func (f *partitioned) Discard(ctx context.Context) error {
	f.rows.Close()
	errs := []error{abortAll(ctx, f.sink, slices.Concat(f.done...))}
	for _, o := range f.files {
		errs = append(errs, o.Discard(ctx))
	}
	return errors.Join(errs...)
}
