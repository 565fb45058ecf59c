package mysql

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// A run reads a window of the binary log, and the next run continues at its end. So the copy of a
// table must have exactly the transactions before the window's end. MariaDB reports a snapshot's
// place in the log. On MySQL, a snapshot can only be bounded: it has every transaction before one
// place, and none after a second. The window ends at the second place, and the changes between the
// two correct the copy.
//
// If the changes cannot correct a copy, as in a table without a key, the job takes another snapshot.
// As a last resort, it stops the writers of that table while the snapshot starts.

const (
	unlockedTime = time.Second     // how long to try without stopping writers
	snapshotTime = 5 * time.Second // how long to try in total
	minAttempts  = 3               // attempts that are made even after snapshotTime
)

// startCopies takes a snapshot and locks the definitions of the tables to copy, if there are any. It
// moves the window's end to the snapshot's place.
func (b *batch) startCopies(ctx context.Context) error {
	copied := slices.DeleteFunc(slices.Clone(b.tables), func(t *followed) bool { return !b.readsSnapshot(t) })
	if len(copied) == 0 {
		return nil
	}

	var relations []sqldb.Relation
	for _, t := range copied {
		relations = append(relations, t.Relation)
	}
	begin := func() error { return b.startSnapshot(ctx, copied) }
	lock := func() (sqldb.Relation, error) { return lockCopies(ctx, b.Conn, copied) }
	return b.beginLocked(ctx, relations, begin, lock)
}

// lockCopies locks the definitions of some tables, and makes sure that they are the ones that the
// snapshot has. Its results are those of a lockFunc.
func lockCopies(ctx context.Context, conn *sqldb.Conn, copied []*followed) (failed sqldb.Relation, err error) {
	members := membersOf(copied)
	failed, err = lockMembers(ctx, conn, members)
	if err != nil {
		return failed, err
	}

	for _, t := range copied {
		inspected := t.state
		if !t.updateState() || !slices.Equal(t.state.Columns, inspected.Columns) {
			return t.Relation, tablename.Blame(t.Table.Ref, changes.ErrRetry)
		}
	}
	return sqldb.Relation{}, checkUnchanged(ctx, conn, members)
}

// startSnapshot begins the batch's transaction, moves the window's end there, and inspects the
// tables again. It leaves no table locked.
func (b *batch) startSnapshot(ctx context.Context, copied []*followed) (err error) {
	if !b.log.server.isMariaDB() {
		return b.startBounded(ctx, copied)
	}

	if err := b.Exec(ctx, repeatableRead, startSnapshot); err != nil {
		return err
	}
	b.state.end, err = committedPlace(ctx, b.database)
	if err != nil {
		return err
	}
	return b.inspect(ctx)
}

// committedPlace returns the place of MariaDB's snapshot or, outside one, of its last visible commit.
func committedPlace(ctx context.Context, db *database) (place, error) {
	status, err := db.showVariables(ctx, `SHOW STATUS WHERE Variable_name IN ('Binlog_snapshot_file', 'Binlog_snapshot_position')`)
	if len(status) != 2 {
		return place{}, cmp.Or(err, errors.New("the server does not report the position of a snapshot"))
	}
	return place{status["binlog_snapshot_file"], dbconn.Integer(status["binlog_snapshot_position"])}, nil
}

// startBounded takes snapshots on MySQL until all copies can be made exact, or the time is up.
func (b *batch) startBounded(ctx context.Context, copied []*followed) error {
	locks := &readLocks{log: b.log}
	start := time.Now()
	for attempt := 1; ; attempt++ {
		inexact, err := b.trySnapshot(ctx, copied, locks)
		if len(inexact) == 0 || err != nil {
			return err
		}

		if err := b.End(ctx); err != nil {
			return err
		}
		if attempt >= minAttempts && time.Since(start) > snapshotTime {
			return b.explainInexact(copied, inexact, locks)
		}

		for _, t := range copied {
			if inexact[t.Table.Ref] != "" && time.Since(start) > unlockedTime {
				locks.add(t.Table.Name)
			}
		}
	}
}

// trySnapshot takes one snapshot and reads the corrections for the copies. It returns the tables
// whose copy would be inexact, by Ref, each with the reason.
func (b *batch) trySnapshot(ctx context.Context, copied []*followed, locks *readLocks) (inexact map[string]string, _ error) {
	// The lower bound is the log's present end, once all transactions before it are visible.
	before, err := readLogState(ctx, b.log.control)
	if err != nil {
		return nil, err
	}
	visible, err := b.log.awaitVisible(ctx, before.end)
	if err != nil {
		return nil, err
	}

	// The upper bound is the log's end just after the snapshot has started.
	locked, err := locks.while(ctx, func() error {
		if err := b.Exec(ctx, repeatableRead, startSnapshot); err != nil {
			return err
		}
		after, err := readLogState(ctx, b.log.control)
		b.state.end = after.end
		return err
	})
	if err != nil {
		return nil, err
	}

	if err := b.inspectKeepingKeys(ctx, copied); err != nil {
		return nil, err
	}

	// Forget the corrections of an earlier attempt.
	for _, t := range copied {
		t.DiscardCorrection()
	}

	// A locked table had no writers, so its copy is already exact.
	unlocked := slices.DeleteFunc(slices.Clone(copied), func(t *followed) bool { return locked[t.Table.Name] })
	if !visible {
		inexact = map[string]string{}
		for _, t := range unlocked {
			inexact[t.Table.Ref] = "the server always had a commit in progress"
		}
		return inexact, nil
	}

	// A comparison (verify --source) skips the keys that the window changes. It needs an exact copy
	// only of the tables without a key, whose rows it counts.
	if b.request.Compare {
		unlocked = slices.DeleteFunc(unlocked, func(t *followed) bool { return !t.Needs.InsertsOnly() })
	}
	return b.readCorrections(ctx, before.end, unlocked)
}

// inspectKeepingKeys reads all definitions again. It returns changes.ErrRetry if one of the given
// tables has another primary key than before the snapshot.
func (b *batch) inspectKeepingKeys(ctx context.Context, tables []*followed) error {
	keys := func() map[*followed][]string {
		all := map[*followed][]string{}
		for _, t := range tables {
			all[t] = t.key
		}
		return all
	}

	before := keys()
	if err := b.inspect(ctx); err != nil {
		return err
	}
	if !maps.EqualFunc(before, keys(), slices.Equal) {
		return changes.ErrRetry
	}
	return nil
}

// readCorrections reads the changes of some tables from a place to the window's end, and keeps them
// to correct the copies. It returns the tables that cannot be corrected, by Ref, each with the
// reason.
func (b *batch) readCorrections(ctx context.Context, from place, tables []*followed) (map[string]string, error) {
	if from == b.state.end || len(tables) == 0 {
		return nil, nil
	}
	if !from.canResume() {
		return nil, changes.ErrRetry
	}

	for _, t := range tables {
		t.StartCorrection(t.key)
	}
	_, err := newDecoding(b, changerows.NewCorrector(), from, b.state.end, tables).read(ctx)
	if diverged, ok := errors.AsType[*changes.Diverged](err); ok && diverged.Log == "" {
		return diverged.Tables, nil
	}
	return nil, err
}

// explainInexact returns the error for the tables that could not be copied. If a comparison has
// failed only on tables without a key, the error is a *changes.Diverged, which makes it skip them.
// One busy table then does not keep it from checking the others.
func (b *batch) explainInexact(copied []*followed, inexact map[string]string, locks *readLocks) error {
	var problems []error
	skips := b.request.Compare
	for _, t := range copied {
		ref := t.Table.Ref
		if inexact[ref] == "" {
			continue
		}
		inexact[ref] = "it cannot be read beside its writers, because " + inexact[ref] + locks.failures[t.Table.Name]
		problems = append(problems, tablename.Wrap(ref, cause.Tag(errors.New(inexact[ref]), changes.ErrInUse)))
		skips = skips && t.Needs.InsertsOnly()
	}

	if skips {
		return &changes.Diverged{Tables: inexact}
	}
	return errors.Join(problems...)
}
