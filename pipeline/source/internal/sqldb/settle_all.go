package sqldb

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// settleAll chooses the upper bound of every table that has a cursor. It takes the steps of
// snapshot.upperBound, each for all tables at once. It is called before the shared snapshot is taken,
// and leaves no snapshot open. log may be nil.
func settleAll(ctx context.Context, set *tables, all []*table, log *slog.Logger) error {
	var cursors []*table
	logged := map[string]bool{}
	for _, t := range all {
		if t.s.plan.Source.Cursor == nil {
			continue
		}
		t.s.logged = logged
		if log != nil {
			t.s.LogWaits(log.With("table", t.s.name()))
		}
		cursors = append(cursors, t)
	}
	if len(cursors) == 0 {
		return nil
	}

	if err := proposeAll(ctx, set, cursors); err != nil {
		return err
	}
	if err := set.exclusively(ctx, func(ctx context.Context) error { return awaitLags(ctx, cursors) }); err != nil {
		return err
	}

	err := eachCursor(ctx, set, cursors, func(ctx context.Context, t *table) (err error) {
		// The note for Diagnose cannot be determined during the shared snapshot either.
		t.note, t.noteErr = t.s.cursorLimit(ctx)
		if t.proposal != nil {
			t.high, err = t.s.settle(ctx, t.proposal)
		}
		return err
	})
	if err != nil {
		return err
	}

	// CheckPosition may need the server's times, which cannot be read during the shared snapshot. An
	// error in reading them is reported only by a check that does need them.
	return set.exclusively(ctx, func(ctx context.Context) error {
		now, horizon, err := cursors[0].s.times(ctx)
		for _, t := range cursors {
			t.times = func(context.Context) (time.Time, time.Time, error) { return now, horizon, err }
		}
		return nil
	})
}

// proposeAll sets each table's proposal, from one preliminary snapshot of them all.
func proposeAll(ctx context.Context, set *tables, cursors []*table) error {
	if err := set.share(ctx, cursors); err != nil {
		return err
	}

	err := eachCursor(ctx, set, cursors, func(ctx context.Context, t *table) (err error) {
		t.proposal, err = t.s.propose(ctx, t.low)
		return err
	})
	if err != nil {
		return err
	}

	// Until the next shared snapshot, a table that needs a snapshot takes its own.
	for _, t := range cursors {
		t.s.db = t.attached.DB
		t.s.fields = nil
	}
	first := cursors[0].s
	return first.failed(set.exclusively(ctx, first.db.End))
}

// awaitLags gives all proposals the same server times, and waits for the longest lag that any of them
// needs, which covers the others.
func awaitLags(ctx context.Context, cursors []*table) error {
	advancing := slices.DeleteFunc(slices.Clone(cursors), func(t *table) bool { return t.proposal == nil })
	if len(advancing) == 0 {
		return nil
	}

	now, horizon, err := advancing[0].s.times(ctx)
	if err != nil {
		return advancing[0].blame(err)
	}

	var waiting []*table
	for _, t := range advancing {
		t.s.applyLag(t.proposal, now, horizon)
		if t.s.waitsForLag() {
			waiting = append(waiting, t)
		}
	}
	if len(waiting) == 0 {
		return nil
	}

	slowest := slices.MaxFunc(waiting, func(a, b *table) int { return cmp.Compare(a.s.lag(), b.s.lag()) })
	return slowest.blame(slowest.s.await(ctx, slowest.proposal.bounds))
}

// eachCursor calls do for every table, in turns. All calls are in progress at once, so that their
// waits overlap instead of adding up. The first failure stops them all.
func eachCursor(ctx context.Context, set *tables, cursors []*table, do func(context.Context, *table) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	inTurn := func(ctx context.Context, t *table) {
		err := set.exclusively(ctx, func(ctx context.Context) error {
			// Record the error within the turn, so that it precedes the error of another cursor that
			// finds the connection in a failed transaction.
			if err := do(ctx, t); err != nil {
				fail(t.blame(err))
			}
			return nil
		})
		if err != nil {
			fail(err)
		}
	}

	var running sync.WaitGroup
	for group := range slices.Chunk(cursors, batch.MaxSize) {
		running.Go(func() {
			batch.Each(ctx, len(group), len(group), func(ctx context.Context, i int) { inTurn(ctx, group[i]) })
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// blame prepares a database error for the user, and attributes it to the table. err may be nil.
func (t *table) blame(err error) error {
	return tablename.Blame(t.attached.Table.Ref, t.s.failed(err))
}
