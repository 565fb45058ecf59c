package task

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// findRow has the sink search the current unit (checkpoint) for a rejected row whose number the
// server did not give. It stores the number in the stage.RowError within err.
func (s *subtask) findRow(ctx context.Context, err error) {
	if e, ok := errors.AsType[*stage.RowError](err); ok && e.Finder != nil && s.Plan.Source.Traits().Rereadable {
		e.Row = e.Finder.FindRow(ctx, func(yield func(*columnar.Batch) bool) { s.reread(ctx, yield) })
	}
}

// reread decodes the source again from the start of the current unit, and passes each batch to yield
// until that returns false. It stops silently at any error, since only a message depends on it.
func (s *subtask) reread(ctx context.Context, yield func(*columnar.Batch) bool) {
	decoder := &Decoder{verifying: true}
	var batch columnar.Batch
	for i, r := range s.unitWork {
		if i == 0 {
			r.From = max(r.From, s.unitFrom)
		}
		reader, err := s.Source.Open(ctx, r)
		if err != nil {
			return
		}

		var block source.Block
		err = decoder.Use(&s.Plan, reader)
		for err == nil {
			if block, err = reader.Next(ctx, format.Limit{}, block); err == nil {
				_, err = decoder.Decode(ctx, block, &batch)
			}
			if err == nil && batch.Rows > 0 && !yield(&batch) {
				break
			}
		}

		// Go on to the next range only if this one was read to its end.
		closeErr := reader.Close()
		if closeErr != nil || err != io.EOF {
			return
		}
	}
}
