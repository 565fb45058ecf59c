package position

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// checkIdentity records a loss if the source table was replaced or reloaded, and has other rows that an
// integer cursor has already passed. For the next run's check, it then stores the table's ID and a
// sample of the row at high, the new position.
func (c *cursor) checkIdentity(ctx context.Context, windowed source.Windowed, high string) error {
	table, canIdentify := windowed.(cursorcheck.Identifier)
	if !canIdentify || !isInteger(high) {
		return nil
	}

	at := c.Record.Position
	id, err := table.TableID(ctx)
	if err != nil || id.Value == "" {
		return err
	}

	// An upsert that follows migrations reads a table with a new ID from its start.
	followsMigrations := c.Plan.Follow && slices.ContainsFunc(c.Plan.Sinks, plan.Sink.Upserts)
	hasNewID := at.Identity.Table != "" && at.Identity.Table != id.Value
	hasNewStorage := at.Identity.Storage != "" && id.Storage != "" && at.Identity.Storage != id.Storage
	startsAgain := c.chosen || hasNewID && followsMigrations
	if (hasNewID || hasNewStorage) && !startsAgain {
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
	if at.Identity.Table == id.Value && !hasNewStorage && at.Identity.At == high && !c.chosen {
		return nil
	}

	sample, err := table.Sample(ctx, high)
	at.Identity = cursorcheck.Identity{Table: id.Value, Storage: id.Storage, At: high, Sample: sample}
	return err
}

// hasOtherRows reports whether a table with a new ID or new storage has rows up to the position that are not
// the exported ones. A table that was only rebuilt, restored or altered is recognized by still having
// the last exported row.
func (c *cursor) hasOtherRows(ctx context.Context, windowed source.Windowed, table cursorcheck.Identifier, id cursorcheck.TableID) (bool, error) {
	at := c.Record.Position
	now, err := table.Sample(ctx, at.Identity.At)
	if err != nil || now == at.Identity.Sample {
		return false, err
	}

	// If ALTER TABLE can explain the change, only a different row with the same columns is evidence.
	hasSameID := at.Identity.Table == id.Value
	mayBeAltered := hasSameID || !id.SurvivesAlter
	isComparable := now.Columns == at.Identity.Columns && now.Rows != ""
	if mayBeAltered && !isComparable {
		return false, nil
	}
	if hasSameID {
		if isNewer, err := table.IsStoredSince(ctx, at.Identity.At, at.Identity.Storage); err != nil || !isNewer {
			return false, err
		}
	}

	behind, err := windowed.Count(ctx, "", at.High)
	return behind > 0, err
}
