package task

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// locate adds the source location to an error about a row that a sink has rejected, by reading the
// current unit (checkpoint) again. If that is not possible, it gives the row's number in the unit.
// Other errors without a location get the source table's name.
func (s *subtask) locate(ctx context.Context, err error) error {
	s.findRow(ctx, err)
	rejected, ok := errors.AsType[*stage.RowError](err)
	if !ok {
		s.nameTable(ctx, err)
	}
	if !ok || rejected.Row < 1 {
		return err
	}

	e := *rejected.Err
	e.Offset, e.Row = format.Unplaced, rejected.Row
	ranges := slices.Clone(s.unitWork)
	if len(ranges) > 0 {
		ranges[0].From = max(ranges[0].From, s.unitFrom)
	}
	if located := LocateRow(ctx, s.Config, ranges, e); located != nil {
		return located
	}

	// Do not show a value that may come from an environment variable.
	if program, err := s.Plan.Program(); err != nil || program.Exposes(e.Column) {
		transform.HideValue(&e)
	}
	return &e
}

// nameTable adds the source table to a data error that has no location, such as one about the size of a
// whole file. An error that has arrived through the cancelled context may be another table's.
func (s *subtask) nameTable(ctx context.Context, err error) {
	e, ok := errors.AsType[*format.DataError](err)
	if !ok || errors.Is(context.Cause(ctx), e) {
		return
	}

	if e.File == "" && e.Offset == format.Unplaced && e.Row == 0 {
		e.File = s.Plan.Source.Table
	}
}

// LocateRow returns e with the source location of a staged row, which e.Row counts from the start of
// ranges. It returns nil if the source cannot show the location. It also does so if the plan rejects
// the rows that a server refuses, because reading again would not leave those rows out of the count.
func LocateRow(ctx context.Context, cfg Config, ranges []runstate.Range, e format.DataError) error {
	t, err := newTask(cfg)
	if err != nil || !t.Plan.Source.Traits().Rereadable || t.sifts() {
		return nil
	}

	d := &Decoder{screen: t.screener(), verifying: true}
	for _, r := range ranges {
		err := t.seekRow(ctx, d, r, &e.Row)
		if err == nil {
			return d.Place(ctx, &e)
		}
		if err != io.EOF {
			return nil
		}
	}

	// The row may be a final update_before, which the decoder is still holding back.
	if d.held != nil && e.Row == 1 {
		return d.pairs.previous.at(&e)
	}
	return nil
}

// seekRow decodes r up to the batch that holds the row with the number *row, counted from 1, and
// subtracts the rows before that batch from *row. It returns io.EOF if r ends first.
func (t *task) seekRow(ctx context.Context, d *Decoder, r runstate.Range, row *int64) error {
	reader, err := t.Source.Open(ctx, r)
	if err != nil {
		return err
	}
	defer reader.Close()

	err = d.Use(&t.Plan, reader)
	var block source.Block
	var batch columnar.Batch
	for err == nil && *row > int64(batch.Rows) {
		*row -= int64(batch.Rows)
		if block, err = reader.Next(ctx, format.Limit{}, block); err == nil {
			_, err = d.Decode(ctx, block, &batch)
		}
	}
	return err
}
