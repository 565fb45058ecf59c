package position

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// checkIdentity records a loss if another table has taken the source's name, and has rows that an
// integer cursor has already passed. For the next run's check, it then stores the table's ID and a
// sample of the row at high, the new position.
func (c *cursor) checkIdentity(ctx context.Context, windowed source.Windowed, high string) error {
	// An upsert that follows migrations needs no check, because it reads a new table from its start.
	table, canIdentify := windowed.(cursorcheck.Identifier)
	followsMigrations := c.Plan.Follow && slices.ContainsFunc(c.Plan.Sinks, plan.Sink.Upserts)
	if !canIdentify || followsMigrations || !isInteger(high) {
		return nil
	}

	at := c.Record.Position
	id, err := table.TableID(ctx)
	if err != nil || id.Value == "" {
		return err
	}

	hasNewID := at.Identity.Table != "" && at.Identity.Table != id.Value
	if hasNewID && !c.chosen {
		replaced, err := c.hasOtherRows(ctx, windowed, table, id)
		if err != nil {
			return err
		}
		if replaced {
			c.addLoss(cursorcheck.Loss{Kind: cursorcheck.ReplacedSource, Through: at.High})
		} else if high == at.High {
			return nil // the new table may yet be filled below the position, so later runs compare it too
		}
	}

	// Keep the stored sample if it is of the same table and row. The exception is a table that is
	// read again from its start, which may have other values in that row.
	if at.Identity.Table == id.Value && at.Identity.At == high && !c.chosen {
		return nil
	}

	sample, err := table.Sample(ctx, high)
	at.Identity = cursorcheck.Identity{Table: id.Value, At: high, Sample: sample}
	return err
}

// hasOtherRows reports whether a table with a new ID has rows up to the position that are not the
// exported ones. A table that was only rebuilt, restored or altered is recognized by still having
// the last exported row.
func (c *cursor) hasOtherRows(ctx context.Context, windowed source.Windowed, table cursorcheck.Identifier, id cursorcheck.TableID) (bool, error) {
	at := c.Record.Position
	now, err := table.Sample(ctx, at.Identity.At)
	if err != nil || now == at.Identity.Sample {
		return false, err
	}

	// If ALTER TABLE changes the ID too, only a different row with the same columns is evidence.
	isComparable := now.Columns == at.Identity.Columns && now.Rows != ""
	if !id.SurvivesAlter && !isComparable {
		return false, nil
	}

	behind, err := windowed.Count(ctx, "", at.High)
	return behind > 0, err
}
