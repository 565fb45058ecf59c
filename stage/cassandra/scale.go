package cassandra

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// scaleRecord exists if a table's decimal partition keys are written with the scale of their text. In
// other tables, earlier exports have removed trailing zeros, and 1.50 must still find its row 1.5.
const scaleRecord = "decimal-keys-keep-scale"

func (c *column) isDecimalPartitionKey() bool { return c.inPartitionKey() && c.declared == "decimal" }

// chooseScale writes scaleRecord if the table needs it and has never been exported to.
func (s *store) chooseScale(ctx context.Context, columns []*column) error {
	if !slices.ContainsFunc(columns, (*column).isDecimalPartitionKey) {
		return nil
	}
	if id, err := s.Get(ctx, stage.IDNote); err != nil || id != nil {
		return err
	}
	if err := s.Swap(ctx, upsert.Swap{Name: scaleRecord, New: []byte("1")}); !errors.Is(err, upsert.ErrConflict) {
		return err
	}
	return nil
}

// keepsScale reports whether the table has scaleRecord.
func (s *store) keepsScale(ctx context.Context, columns []*column) (bool, error) {
	if !slices.ContainsFunc(columns, (*column).isDecimalPartitionKey) {
		return false, nil
	}
	record, err := s.Get(ctx, scaleRecord)
	return record != nil, err
}
