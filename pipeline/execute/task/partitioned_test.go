package task

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/regroup"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// distantStager opens its first file at once, and the others when replies is closed.
type distantStager struct {
	opens   atomic.Int32
	replies chan struct{}
}

func (s *distantStager) Open(_ context.Context, a runstate.Artifact, _ *columnar.Schema) (stage.Writer, error) {
	if s.opens.Add(1) > 1 {
		<-s.replies
	}
	return &rowCounter{folder: a.Folder}, nil
}

// rowCounter is a stage.Writer and a format.Part that only counts rows.
type rowCounter struct {
	folder string
	rows   int64
}

func (*rowCounter) NewPart() format.Part          { return &rowCounter{} }
func (*rowCounter) End() error                    { return nil }
func (*rowCounter) Size() int64                   { return 0 }
func (*rowCounter) Discard(context.Context) error { return nil }

func (c *rowCounter) Encode(b *columnar.Batch) error {
	c.rows += int64(b.Rows)
	return nil
}

func (c *rowCounter) Append(_ context.Context, p format.Part) error {
	c.rows += p.(*rowCounter).rows
	return nil
}

func (c *rowCounter) Prepare(context.Context) (runstate.Handle, error) {
	return runstate.Handle{Name: c.folder, Rows: c.rows}, nil
}

func TestSmallPartitionsAreCreatedConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const days, width = 30, 8
		folder := func(day int) string { return fmt.Sprintf("day=%02d", day) }

		stager := &distantStager{replies: make(chan struct{})}
		f := &partitioned{opener: opener{ctx: t.Context(), sink: &features.Sink{Stager: stager}},
			maxOpen: 16, files: map[string]output{}, closed: map[string]int{}}
		f.rows = regroup.New(regroup.Config{Files: f, PieceBytes: 1 << 20, MaxOpen: f.maxOpen, Workers: 2, Width: width})

		part := f.rows.NewPart()
		var indexes []int32
		for day := range days {
			indexes = append(indexes, part.Index([]byte(folder(day))))
		}
		if err := errors.Join(part.Add(&columnar.Batch{Rows: days}, indexes), part.End(), f.rows.Append(t.Context(), part)); err != nil {
			t.Fatal(err)
		}

		var handles []runstate.Handle
		var err error
		go func() { handles, err = f.Prepare(t.Context()) }()
		synctest.Wait()
		if waiting := stager.opens.Load() - 1; waiting != width {
			t.Errorf("%d files are being opened, want %d", waiting, width)
		}

		close(stager.replies)
		synctest.Wait()
		if err != nil || len(handles) != days {
			t.Fatalf("%d files, %v", len(handles), err)
		}
		for day, h := range handles {
			if h.Name != folder(day) || h.Rows != 1 {
				t.Errorf("file %d is in %s, with %d rows", day, h.Name, h.Rows)
			}
		}
	})
}
