package task

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/stage"
)

// screener returns the check for values that the sink cannot store, or nil if there is none. That
// sink must be the only one besides the rejects sink: verify replays each sink alone, so one sink's
// rows cannot depend on another sink's limits.
func (t *task) screener() rowCheck {
	oneSinkAndRejects := t.rejects == 1 // the rejects sink is always the last
	if !oneSinkAndRejects || len(t.schema.Columns) == 0 || t.Sinks[0].Screener == nil {
		return nil
	}

	return func(ctx context.Context, b *columnar.Batch) ([]*format.DataError, error) {
		return t.Sinks[0].Screener.ScreenRows(ctx, t.schema, b)
	}
}

// sifts reports whether rows are tried against the table's constraints before they are staged, so
// that those that violate one can be rejected.
func (t *task) sifts() bool { return t.Plan.RejectsViolations() && !t.Verifying }

// sift tries the rows of b at the only row sink, and returns an error for each row that the server
// refuses. The subtask has one worker, which keeps the calls in order.
func (s *subtask) sift(ctx context.Context, b *columnar.Batch) ([]*format.DataError, error) {
	if err := s.openWriters(s.ctx); err != nil {
		return nil, err
	}
	sifter, ok := writerAs[stage.Sifter](s.writers[0])
	if !ok {
		return nil, nil // this is a replay that drops the sink's rows
	}

	defer stall.Wait(ctx, "check constraints at destination", s.Plan.Sinks[0].To)()
	return sifter.Sift(ctx, b)
}

// discardUnused drops a writer that has refused every row, so that an empty artifact does not
// replace the table.
func (s *subtask) discardUnused(ctx context.Context) error {
	if !s.sifts() || s.unit.Rows > 0 || len(s.writers) == 0 {
		return nil
	}

	w := s.writers[0]
	s.writers = nil
	return w.Discard(ctx)
}

// writerAs returns the writer of a table's output, if it implements T.
func writerAs[T any](o output) (T, bool) {
	one, _ := o.(single)
	w, ok := one.Writer.(T)
	return w, ok
}
