package publish

import (
	"context"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// maxBatch bounds the files that are visible before the journal says so. If a consumer removes them
// after a crash, an operator must resolve each.
const maxBatch = 64

// fileBatch is consecutive files of a features.Batcher that are published and journaled together. It is only
// a shortcut: any file that it does not finish is then published alone, which retries and explains failures.
type fileBatch struct {
	handles  []runstate.Handle
	once     sync.Once
	finished map[runstate.HandleID]bool
	err      error // of the journal
}

// batches returns the batch of each handle that has one.
func (s *Settler) batches(outstanding []runstate.Handle) map[runstate.HandleID]*fileBatch {
	batches, open := map[runstate.HandleID]*fileBatch{}, map[int]*fileBatch{}
	for _, h := range outstanding {
		rebuilt := len(s.state().Replaced[h.ID()]) > 0
		if rebuilt || features.Of(s.Sinks[h.Sink]).Batcher == nil {
			continue
		}
		b := open[h.Sink]
		if b == nil || len(b.handles) == maxBatch {
			b = &fileBatch{finished: map[runstate.HandleID]bool{}}
			open[h.Sink] = b
		}
		b.handles = append(b.handles, h)
		batches[h.ID()] = b
	}
	return batches
}

// publishWith publishes an artifact, along with the rest of its batch if that is not nil.
func (s *Settler) publishWith(ctx context.Context, b *fileBatch, h runstate.Handle) error {
	if b != nil && len(b.handles) > 1 {
		b.once.Do(func() { b.err = s.publishBatch(ctx, b) })
		if b.err != nil || b.finished[h.ID()] {
			return b.err
		}
	}
	return s.publishOne(ctx, h)
}

func (s *Settler) publishBatch(ctx context.Context, b *fileBatch) error {
	sink := features.Of(s.Sinks[b.handles[0].Sink])
	defer stall.Wait(ctx, "publish at destination", b.handles[0].Place)()
	if err := sink.Batcher.PublishBatch(ctx, b.handles); err != nil {
		s.Log.Debug("publishing a batch one file at a time", "error", err)
		return nil
	}
	var records []runstate.Record
	for _, h := range b.handles {
		if e, err := sink.Inspect(ctx, h); err == nil && e.State == stage.Published {
			b.finished[h.ID()] = true
			records = append(records, runstate.Record{Finished: new(h.ID())})
		}
	}
	return s.Journal.AppendAll(records)
}

// listStaged returns the evidence that listings give of the artifacts at sinks that have many.
func listStaged(ctx context.Context, sinks []stage.Sink, handles []runstate.Handle) map[runstate.HandleID]stage.Evidence {
	bySink := map[int][]runstate.Handle{}
	for _, h := range handles {
		bySink[h.Sink] = append(bySink[h.Sink], h)
	}
	seen := map[runstate.HandleID]stage.Evidence{}
	for i, own := range bySink {
		surveyor := features.Of(sinks[i]).Surveyor
		if surveyor == nil || len(own) < features.ManyFiles {
			continue
		}
		for id := range surveyor.ListStaged(ctx, own) {
			seen[id] = stage.Evidence{State: stage.Staged}
		}
	}
	return seen
}
