package position

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// checkIdentity records a loss if the source table was replaced, reloaded or converted, or has used an ID
// again, so that it has other rows than an integer cursor has passed. For the next run's check, it then stores the table's ID and a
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
	isRewritten := hasNewID || hasNewStorage
	var loss *cursorcheck.Loss
	if !startsAgain && at.Identity.At != "" && (isRewritten || id.ReusesIDs) {
		loss, err = c.compareLastRow(ctx, windowed, table, id, isRewritten)
		switch {
		case err != nil:
			return err
		case loss != nil:
			c.addLoss(*loss)
		case high == at.High:
			return nil // the table may yet be filled below the position, so later runs compare it too
		}
	}

	// Keep the stored sample if it is of the same table and row. The exception is a table that is
	// read again from its start, which may have other values in that row.
	if at.Identity.Table == id.Value && !hasNewStorage && at.Identity.At == high && !c.chosen && loss == nil {
		return nil
	}

	sample, err := table.Sample(ctx, high)
	at.Identity = cursorcheck.Identity{Table: id.Value, Storage: id.Storage, At: high, Sample: sample}
	return err
}

// compareLastRow returns the loss that the last exported row shows, or nil. isRewritten means that the table
// has a new ID or new storage.
func (c *cursor) compareLastRow(ctx context.Context, windowed source.Windowed, table cursorcheck.Identifier, id cursorcheck.TableID, isRewritten bool) (*cursorcheck.Loss, error) {
	at := c.Record.Position
	then := at.Identity.Sample
	now, err := table.Sample(ctx, at.Identity.At)
	if err != nil || now.Columns == then.Columns && now.Rows == then.Rows {
		return nil, err
	}

	isRetyped := now.Columns != then.Columns
	hasOtherNumbers := then.Numbers != "" && now.NumberNames == then.NumberNames && now.Numbers != then.Numbers
	hasRegressed := slices.ContainsFunc(at.Losses, func(l cursorcheck.Loss) bool { return l.Kind == cursorcheck.Regressed })
	switch {
	case !isRewritten && !isRetyped && !hasRegressed && now.Rows != "" && then.Rows != "":
		return &cursorcheck.Loss{Kind: cursorcheck.ReusedID, Through: at.Identity.At}, nil
	case !isRewritten:
		return nil, nil
	case isRetyped && hasOtherNumbers && !slices.ContainsFunc(c.Plan.Sinks, plan.Sink.Upserts): // which notices migrations itself
		return &cursorcheck.Loss{Kind: cursorcheck.StaleRows, Change: "a migration has converted the numbers of the last exported row"}, nil
	}

	if replaced, err := c.hasOtherRows(ctx, windowed, table, id, now); err != nil || !replaced {
		return nil, err
	}
	return &cursorcheck.Loss{Kind: cursorcheck.ReplacedSource, Through: at.High}, nil
}

// hasOtherRows reports whether a table with a new ID or new storage has rows up to the position that are not
// the exported ones. now is its sample, which differs from the stored one.
func (c *cursor) hasOtherRows(ctx context.Context, windowed source.Windowed, table cursorcheck.Identifier, id cursorcheck.TableID, now cursorcheck.Sample) (bool, error) {
	at := c.Record.Position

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
