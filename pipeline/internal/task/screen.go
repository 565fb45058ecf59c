package task

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
)

// screener returns the sink whose unfit rows are rejected, or nil. It must be the only one besides
// the rejects sink: verify replays each sink alone, so its rows cannot depend on another's limits.
func (t *task) screener() features.Screener {
	if t.rejects != 1 || len(t.schema.Columns) == 0 {
		return nil
	}
	return t.Sinks[0].Screener
}

// screen returns the errors of the rows that the sink cannot store.
func (d *Decoder) screen(ctx context.Context, b *columnar.Batch) ([]*format.DataError, error) {
	if d.screener == nil || b.Rows == 0 {
		return nil, nil
	}
	return d.screener.ScreenRows(ctx, &columnar.Schema{Columns: d.changes.columns}, b)
}
