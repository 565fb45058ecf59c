//go:build !slim

package iceberg

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
)

// ScreenRows implements features.Screener for NULLs. The reader cannot check for those,
// because a delete needs only its key.
func (s upsertSink) ScreenRows(ctx context.Context, schema *columnar.Schema, b *columnar.Batch) (bad []*format.DataError, _ error) {
	l, err := s.layout(ctx, schema)
	if err != nil {
		return nil, err
	}
	c := s.changeColumns(schema, l)

	reject := func(e *format.DataError, row int) {
		e.Row = int64(row) + 1
		bad = append(bad, e)
	}

	changes := slices.Repeat([]stage.Change{stage.Upsert}, b.Rows)
	if c.kindAt >= 0 {
		kinds := columnar.NewCursor(&b.Columns[c.kindAt], c.kindType)
		for row := range changes {
			changes[row], _ = stage.NextChange(b, kinds)
		}
	}

	for i, at := range c.valuesAt {
		name := schema.Columns[at].Name
		isKey := slices.Contains(c.keyAt, at)
		for row, valid := range b.Columns[at].Valid {
			switch {
			case valid != 0:
			case changes[row] == 0: // an unknown kind fails the run
			case isKey:
				reject(stage.NullKey(name), row)
			case changes[row] == stage.Upsert && l.stored.Columns[i].Required:
				reject(&format.DataError{Offset: format.Unplaced, Column: name, Reason: advice.Plain("is NULL, but the table's column is required")}, row)
			}
		}
	}
	return bad, nil
}
