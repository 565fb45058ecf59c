package task

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// worker decodes blocks and encodes their rows. Its buffers are reused across units.
type worker struct {
	batch      columnar.Batch
	decoder    Decoder
	aggregator *aggregator
}

// encodedPart is a worker's result for one part.
type encodedPart struct {
	parts    []format.Part // one per writer; nil if there were no rows
	rows     int64
	filtered int64
	rejected []source.Rejected
	partials transform.Partials // of the checks
	last     source.Block       // parts may refer to its memory until they are appended
}

// maxBufferedRejects bounds the rejected records held in memory per part. Flushing them early also
// detects an exceeded max_rejects sooner.
const maxBufferedRejects = 1000

// fill reads until the current unit is full or the input ends.
func (s *subtask) fill(ctx context.Context) error {
	s.last, s.bytes, s.rows = nil, 0, 0
	s.size, s.partSize, s.partEnd = 0, s.evenPart(), 0
	if s.Plan.Checkpoint.Interval > 0 {
		s.began = s.Now()
	}
	if s.expired, s.unitWork, s.unitFrom = false, s.work, 0; s.reader != nil {
		s.unitFrom = s.at
	}

	err := s.runWorkers(ctx)
	if err == nil && s.extensible {
		err = s.extend(ctx)
	}
	if err == nil {
		err = s.discardUnused(ctx)
	}
	return err
}

func (s *subtask) runWorkers(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for i := range s.workers {
		group.Go(func() error { return s.workers[i].work(ctx, s) })
	}
	return group.Wait()
}

// work processes parts until none is left. Parts are appended, and errors reported, in source
// order.
func (w *worker) work(ctx context.Context, s *subtask) error {
	for {
		p := s.nextPart(ctx)
		if p == nil {
			return nil
		}

		result, err := w.encode(ctx, s, p)
		if err := p.awaitTurn(ctx); err != nil {
			return err
		}
		if err == nil {
			err = s.append(ctx, p, &result)
		}
		if err != nil {
			return err
		}

		close(p.appended)
		s.release(result.last)
	}
}

// awaitTurn waits until all earlier parts are appended.
func (p *part) awaitTurn(ctx context.Context) error {
	if p.before == nil {
		return nil
	}

	select {
	case <-p.before.appended:
		p.before = nil
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// encode decodes a part's blocks and encodes the rows for every sink.
func (w *worker) encode(ctx context.Context, s *subtask, p *part) (m encodedPart, err error) {
	for {
		for i := 0; i < len(p.blocks) && err == nil; i++ {
			if err = w.add(ctx, s, p.blocks[i], &m); err == nil {
				err = s.limitRejects(ctx, p, &m)
			}
		}
		if err == nil {
			err = s.limitReaders(ctx, p)
		}

		if err != nil && p.open {
			s.endPart(p, true)
		}
		if err != nil {
			return m, err
		}

		if !p.open {
			break
		}
		s.read(ctx, p)
	}

	p.blocks = nil
	for _, encoded := range m.parts {
		if err := encoded.End(); err != nil {
			return m, err
		}
	}
	return m, nil
}

// limitRejects writes a part's rejected rows early if there are too many to keep.
func (s *subtask) limitRejects(ctx context.Context, p *part, m *encodedPart) error {
	if len(m.rejected) <= maxBufferedRejects {
		return nil
	}

	if err := p.awaitTurn(ctx); err != nil {
		return err
	}
	if err := s.writeRejects(ctx, m.rejected); err != nil {
		return err
	}
	m.rejected = nil
	return nil
}

// limitReaders releases a part's finished readers early if there are too many to keep.
func (s *subtask) limitReaders(ctx context.Context, p *part) error {
	if len(p.ended) < maxHeldReaders {
		return nil
	}

	if err := p.awaitTurn(ctx); err != nil { // the first reader may have blocks in an earlier part
		return err
	}
	s.dropReaders(p)
	return nil
}

// add decodes and encodes one block.
func (w *worker) add(ctx context.Context, s *subtask, b readBlock, m *encodedPart) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}

	var read int64
	if b.Block != nil { // see flush
		if err := w.decoder.Use(&s.Plan, b.reader); err != nil {
			return err
		}
		if relayed, err := w.relay(s, b.Block, m); relayed || err != nil {
			return err
		}
		read = b.Step().Read
	}

	rejected, err := w.aggregator.decode(ctx, &w.decoder, b.Block, &w.batch, &m.partials)
	if err != nil {
		return err
	}

	m.rejected, m.filtered = append(m.rejected, rejected...), m.filtered+int64(w.decoder.Filtered)
	s.Progress(s.number, read, int64(w.batch.Rows))
	if w.batch.Rows == 0 && !s.Plan.Copied { // a copied row group reports its rows with its last block
		s.release(b.Block)
		return nil
	}

	if m.parts == nil {
		if m.parts, err = s.newParts(); err != nil {
			return err
		}
	}
	for _, encoded := range m.parts {
		if err := encoded.Encode(&w.batch); err != nil {
			return w.decoder.Place(ctx, err)
		}
	}

	s.release(m.last)
	m.rows, m.last = m.rows+int64(w.batch.Rows), b.Block
	return nil
}
