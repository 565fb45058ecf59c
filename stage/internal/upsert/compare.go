package upsert

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const maxExamples = 5

// What a lookup found. It takes the place of an operation's values while the keys are netted.
const (
	absent    = "a"
	different = "d"
	equal     = "e"
)

// CompareRows implements stage.RowComparer: it checks the last operation of each key.
func (s *Sink) CompareRows(ctx context.Context, _ *columnar.Schema, _ []string, expected []runstate.Handle) (stage.RowDiff, error) {
	diff := stage.RowDiff{Mutable: true}
	if !s.keyed() {
		return diff, fmt.Errorf("appended rows have no key, so they %w", stage.ErrUnverifiable)
	}
	if len(expected) == 0 {
		return diff, nil
	}
	results := s.newNetter()
	defer results.close()
	if err := s.guarded(ctx, func() error { return s.lookUpAll(ctx, expected, results) }); err != nil {
		return diff, err
	}
	err := results.drain(ctx, func(op Op) error {
		report := func(count *int64, problem string) {
			*count++
			if len(diff.Examples) < maxExamples {
				diff.Examples = append(diff.Examples, fmt.Sprintf("key %s %s", op.Key, problem))
			}
		}
		diff.Compared++
		switch {
		case op.Delete && string(op.Values) != absent:
			report(&diff.Extra, "should have been deleted")
		case !op.Delete && string(op.Values) == absent:
			report(&diff.Missing, "is missing")
		case string(op.Values) == different:
			report(&diff.Altered, "has other values")
		}
		return nil
	})
	return diff, err
}

func (s *Sink) lookUpAll(ctx context.Context, handles []runstate.Handle, results *netter) error {
	table, err := s.table(ctx, handles)
	defer release(table)
	if err == nil && s.cfg.DeleteMissing {
		err = table.Scan(ctx, func(key Tuple) error { return results.put(Op{Delete: true, Key: key, Values: Tuple(different)}) })
	}
	if err != nil {
		return err
	}
	versioned, _ := table.(SQLTable)
	if s.cfg.VersionColumn == "" || versioned == nil {
		return s.readBatches(ctx, handles, true, func(ops []Op) error { return lookUp(ctx, table, ops, results.put) })
	}
	// An operation that is older than the table's row proves only that its key is in the export, so
	// it must not replace the result of another.
	for _, wantOld := range []bool{true, false} {
		if err := s.lookUpVersions(ctx, versioned, handles, wantOld, results); err != nil {
			return err
		}
	}
	return nil
}

// lookUpVersions records the results of either the outdated operations or the others.
func (s *Sink) lookUpVersions(ctx context.Context, table SQLTable, handles []runstate.Handle, wantOld bool, results *netter) error {
	afterOldDelete := false
	return s.readBatches(ctx, handles, false, func(ops []Op) error {
		old, err := readOutdated(ctx, table, ops)
		if err != nil {
			return err
		}
		i := -1
		return lookUp(ctx, table, ops, func(result Op) error {
			i++
			skippedMove := afterOldDelete && !result.Delete && string(result.Values) == absent
			afterOldDelete = old[i] && result.Delete
			if old[i] != wantOld || skippedMove {
				return nil
			}
			if wantOld {
				result.Delete, result.Values = false, Tuple(equal)
			}
			return results.put(result)
		})
	})
}

// readOutdated is outdated in a transaction of its own.
func readOutdated(ctx context.Context, table SQLTable, ops []Op) ([]bool, error) {
	tx, err := table.Begin(ctx, false)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	return outdated(ctx, tx, table.Traits().Version, ops, false)
}

// lookUp visits each operation, with the stored key and with the result in place of its values.
func lookUp(ctx context.Context, table Table, ops []Op, visit func(Op) error) error {
	found := slices.Clone(ops)
	for i := range found {
		found[i].Values = Tuple(absent)
	}
	err := table.Lookup(ctx, ops, func(i int, stored Tuple, same bool) {
		found[i].Key = slices.Clone(stored)
		found[i].Values = Tuple(different)
		if same {
			found[i].Values = Tuple(equal)
		}
	})
	for i := 0; err == nil && i < len(found); i++ {
		err = visit(found[i])
	}
	return err
}
