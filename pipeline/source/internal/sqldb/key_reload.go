package sqldb

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
)

// A table that is emptied and filled again between two ranges keeps its definition, but its ranges would
// be parts of different loads. The run must then start again, though not before the load has arrived.

const (
	// reloadPause is the least time that a load is given. The rows of other partitions hide whether
	// one partition is still empty.
	reloadPause = 5 * time.Second
	// reloadTimeout bounds the wait for the first row of a load.
	reloadTimeout = 30 * time.Second
	// boundaryRows is the number of rows at each end of a boundary's sample.
	boundaryRows = 8
)

// isReloaded reports whether the table has lost the rows that it had when the run began. It must be
// called in the snapshot of a range that has just been read, and has had the given number of rows.
func (r *keyReader) isReloaded(ctx context.Context, ended *keyRange, rows int64) (bool, error) {
	// One range that has all rows is a snapshot, whichever load it shows.
	from := r.rest.From.After
	isWholeTable := from == nil && ended.to.End && ended.to.After == nil
	if isWholeTable && rows > 0 {
		return false, nil
	}

	// A new partition is harmless. Runs of earlier releases have no storage in their layout.
	if journaled := r.table.layout.Storage; journaled != nil {
		present, err := r.defined.Storage(ctx)
		if err != nil {
			return false, err
		}
		slices.Sort(present)
		for _, part := range journaled {
			if _, exists := slices.BinarySearch(present, part); !exists {
				return true, nil
			}
		}
	}

	// DELETE keeps the storage, and some users cannot see it. But then the earlier keys are gone: others
	// have taken their places, or none are left.
	if before := r.rest.From.Sample; before != nil {
		now, err := r.sampleUpTo(ctx, from)
		survives := slices.ContainsFunc(now, func(key string) bool { return slices.Contains(before, key) })
		isFull := len(now) == len(before) // otherwise the oldest rows may just have been purged
		if err != nil || isFull && !survives {
			return err == nil, err
		}
	}
	if from == nil || !ended.last {
		return false, nil
	}
	s := r.snapshot
	hasEarlierRows, err := r.hasRows(ctx, r.key.Between(s.dialect, s.relation, nil, from))
	return !hasEarlierRows, err
}

// sampleUpTo returns checksums of the table's first keys, and of the last ones up to a bound. Ordinary
// writes rarely replace all of them at both places.
func (r *keyReader) sampleUpTo(ctx context.Context, high Bound) ([]string, error) {
	s := r.snapshot
	rows := func(relation Relation, direction string) string {
		order := strings.Join(r.key.sorted(s.dialect, direction), ", ")
		return fmt.Sprintf("(%s ORDER BY %s LIMIT %d)", relation.Select(r.key.list(s.dialect)), order, boundaryRows)
	}

	before := r.key.Between(s.dialect, s.relation, nil, high)
	result, err := r.db.Query(ctx, rows(s.relation, "")+" UNION ALL "+rows(before, " DESC"), before.Args...)

	var sums []string
	for _, row := range result.Rows {
		sums = append(sums, checksum(row))
	}
	return sums, err
}

func (r *keyReader) hasRows(ctx context.Context, relation Relation) (bool, error) {
	found, err := r.db.Query(ctx, relation.Select("1")+" LIMIT 1", relation.Args...)
	return len(found.Rows) > 0, err
}

// awaitLoad waits, without holding a lock, until a reloaded table has rows. It returns the error that
// ends the run: keyranges.ErrRedefined if the export can start again, and otherwise keyranges.ErrEmptied.
func (r *keyReader) awaitLoad(ctx context.Context) error {
	s := r.snapshot
	for waited := time.Duration(0); waited < reloadTimeout; waited += reloadPause {
		if err := retry.Sleep(ctx, reloadPause); err != nil {
			return err
		}
		if err := r.takeSnapshot(ctx); err != nil {
			return err
		}

		isLoaded, err := r.hasRows(ctx, s.relation)
		if err == nil {
			err = s.end(ctx)
		}
		if err != nil {
			return s.failed(err)
		}
		if isLoaded {
			return keyranges.ErrRedefined
		}
	}
	return keyranges.ErrEmptied
}
