package upsert

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// maxExamples limits the differing keys that CompareRows names.
const maxExamples = 5

// The results of looking up a key. A result takes the place of an operation's values, so that a
// netter, which keeps the last operation of each key, keeps the last result.
const (
	absent    = "a"
	different = "d"
	equal     = "e"
)

// CompareRows implements stage.RowComparer. It checks that the table has the result of each key's
// last operation in the expected spool files.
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

// lookUpAll looks up the operations of the spool files in the table, and puts the results in
// results.
func (s *Sink) lookUpAll(ctx context.Context, handles []runstate.Handle, results *netter) error {
	table, err := s.table(ctx, handles)
	defer release(table)

	// With delete_missing, every stored key counts as one that should have been deleted, until a
	// result from the export replaces that.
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

	// An operation that is older than the table's row proves only that its key is in the export. Its
	// result must not replace that of another operation, so the outdated operations go first.
	for _, wantOld := range []bool{true, false} {
		if err := s.lookUpVersions(ctx, versioned, handles, wantOld, results); err != nil {
			return err
		}
	}
	return nil
}

// lookUpVersions records lookup results for a table with a version column. With wantOld, it records
// only the operations that are older than their stored row, all as equal. Otherwise it records only
// the others.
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

			// A change of a key is read as a delete and an upsert. If the delete is outdated, the
			// change was skipped, and the new key is rightly absent.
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

// readOutdated reports for each operation whether its stored row has a higher version. It uses a
// transaction of its own, and locks no rows.
func readOutdated(ctx context.Context, table SQLTable, ops []Op) ([]bool, error) {
	tx, err := table.Begin(ctx, false)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()

	return outdated(ctx, tx, table.Traits().Version, ops, false)
}

// lookUp looks up the operations in the table, and visits a copy of each, in order. The copy's
// Values are absent, different or equal. If the row exists, its Key is spelled as the table stores
// it.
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
