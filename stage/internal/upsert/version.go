package upsert

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// Version returns the position of the version column among the values, from 1, or 0 if there is none.
func (s Settings) Version(c Columns) (int, error) {
	if s.VersionColumn == "" {
		return 0, nil
	}

	i := slices.Index(c.Values, s.VersionColumn)
	if i < 0 {
		i = slices.IndexFunc(c.Values, func(name string) bool { return strings.EqualFold(name, s.VersionColumn) })
	}
	if i < 0 {
		return 0, stage.Refuse(fmt.Errorf("the version column %q must be exported, and be neither generated nor part of the key; choose from: %s",
			s.VersionColumn, strings.Join(c.Values, ", ")))
	}
	return i + 1, nil
}

// Field returns the field at an index, or nil if it is NULL or absent.
func (t Tuple) Field(index int) (value []byte) {
	for range index + 1 {
		value, t = t.Next()
	}
	return value
}

// outdated reports for each operation whether the row that it would change has a higher version. A
// delete without a version is never outdated. version is the version column's position among the
// values, from 1. With lock, the rows stay locked until the transaction ends.
func outdated(ctx context.Context, tx Tx, version int, ops []Op, lock bool) ([]bool, error) {
	var asked []Op
	var positions []int // the index in ops of each of asked
	for i, op := range ops {
		if changesKey(op) {
			op.Key = op.From
		}
		if !op.Delete || op.Values.Field(version-1) != nil {
			asked, positions = append(asked, op), append(positions, i)
		}
	}

	all := make([]bool, len(ops))
	if len(asked) == 0 {
		return all, nil
	}

	answers, err := tx.Outdated(ctx, asked, lock)
	for i, answer := range answers {
		all[positions[i]] = answer
	}
	return all, err
}

// dropOutdated locks the rows of the operations, and returns the operations that are not older than
// their rows. The receipt has already counted the others as applied, so it records corrections that
// count them as skipped instead.
func (a *applier) dropOutdated(ctx context.Context, ops []Op) (current []Op, err error) {
	if a.Version == 0 {
		return ops, nil
	}

	old, err := outdated(ctx, a.tx, a.Version, ops, true)
	for i, op := range ops {
		switch {
		case !old[i]:
			current = append(current, op)
			continue
		case op.Delete:
			a.counts.Deletes--
		case changesKey(op):
			// A change of a key was counted as a delete and an upsert. Its update_before now counts
			// as netted.
			a.counts.Deletes--
			a.counts.Netted++
			fallthrough
		default:
			a.counts.Upserts--
		}
		a.counts.Skipped++
	}
	return current, err
}
