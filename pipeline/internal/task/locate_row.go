package task

import (
	"context"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
)

// LocateRow returns e with the source location of a staged row, which e.Row counts from the start of
// ranges. It returns nil if the source cannot show it.
func LocateRow(ctx context.Context, cfg Config, ranges []runstate.Range, e format.DataError) error {
	t, err := newTask(cfg)
	for i := 0; err == nil && i < len(ranges); i++ {
		var located error
		if located, err = t.locateIn(ctx, ranges[i], &e); err == nil {
			return located
		} else if err == io.EOF {
			err = nil
		}
	}
	return nil
}

// locateIn decodes r up to the batch that holds row e.Row, and subtracts the rows before that batch.
func (t *task) locateIn(ctx context.Context, r runstate.Range, e *format.DataError) (located, err error) {
	reader, err := t.Source.Open(ctx, r)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	decoder := &Decoder{screener: t.screener()}
	var batch columnar.Batch
	for err = decoder.Use(&t.Plan, reader); err == nil && e.Row > int64(batch.Rows); {
		e.Row -= int64(batch.Rows)
		block, failed := reader.Next(ctx, format.Limit{}, nil)
		if err = failed; err == nil {
			_, err = decoder.Decode(ctx, block, &batch)
		}
	}
	if err != nil {
		return nil, err
	}
	return decoder.Place(ctx, e), nil
}
