package task

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// locate adds the source location to a row that a server rejected, by reading the current unit
// again. If that is not possible, it gives the row's number in the unit.
func (s *subtask) locate(ctx context.Context, err error) error {
	rejected, ok := errors.AsType[*stage.RowError](err)
	if !ok || rejected.Row < 1 {
		return err
	}
	e := *rejected.Err
	e.Offset, e.Row = format.Unplaced, rejected.Row
	decoder := &Decoder{verifying: true}
	for i, r := range s.unitWork {
		if !s.Plan.Source.Traits().Rereadable || s.sifts() { // which rows the server refused is not known any more
			break
		}
		if i == 0 {
			r.From = max(r.From, s.unitFrom)
		}
		err := s.seekRow(ctx, decoder, r, &e.Row)
		if err == nil {
			return decoder.Place(ctx, &e)
		}
		if err != io.EOF {
			break
		}
	}
	e.Row = rejected.Row
	return &e
}

// seekRow decodes r up to the batch that holds a row, and subtracts the rows before that batch.
func (s *subtask) seekRow(ctx context.Context, decoder *Decoder, r runstate.Range, row *int64) error {
	reader, err := s.Source.Open(ctx, r)
	if err != nil {
		return err
	}
	defer reader.Close()
	err = decoder.Use(&s.Plan, reader)
	var block source.Block
	var batch columnar.Batch
	for err == nil && *row > int64(batch.Rows) {
		*row -= int64(batch.Rows)
		if block, err = reader.Next(ctx, format.Limit{}, block); err == nil {
			_, err = decoder.Decode(ctx, block, &batch)
		}
	}
	return err
}
