package mysql

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// File names and offsets (places) differ between servers, but global transaction IDs (GTIDs) do not.
// After a failover, a job continues at the place in the new server's log that follows exactly the
// transactions that the job has read. A replica has no such place if it is behind, has transactions
// of its own before there, or has committed them in another order.

// historyReader reads the log and keeps track of its history: the GTIDs of all transactions so far.
type historyReader struct {
	*stream
	before *history // the history before the stream's place; nil if GTIDs cannot describe it
}

// readHistory returns a reader at the beginning of a file, with the history before that file. The
// caller must close the reader.
func (l *changeLog) readHistory(ctx context.Context, file string) (*historyReader, error) {
	set := gtidSet{}
	if !l.server.isMariaDB() { // a MySQL file does not list the GTIDs that came with a backup
		purged, err := l.control.Unprepared(ctx, "SELECT @@global.gtid_purged")
		if err != nil {
			return nil, err
		}
		set.addText(purged.Value())
	}

	s, err := l.dump(ctx, place{file, firstEvent})
	if err != nil {
		return nil, err
	}
	s.wants = func(*replication.RowsEvent) bool { return false }

	// One of the file's first events lists the GTIDs of the earlier files.
	for listed := false; !listed; {
		err := s.next(func(e *replication.BinlogEvent) error {
			listed = set.addPrevious(e)
			return nil
		})
		if err != nil {
			s.close()
			return nil, err
		}
	}

	return &historyReader{stream: s, before: &history{Set: set}}, nil
}

// errFound stops the stream in advance before it moves past the current event.
var errFound = errors.New("the place is found")

// advance reads up to end, or to the start of the first transaction for which stop is true. It also
// stops if r.before becomes nil.
func (r *historyReader) advance(end place, stop func(gtid) bool) (err error) {
	for err == nil && r.before != nil && r.at.before(end) {
		err = r.next(func(e *replication.BinlogEvent) error {
			if id, _, starts := transactionOf(e); starts && stop(id) {
				return errFound
			}
			r.before = r.before.after(e)
			return nil
		})
	}

	switch err {
	case errFound:
		return nil
	case errEndOfLog: // the rest of the log is not durable yet
		return changes.ErrRetry
	}
	return err
}

// historyAt returns the history before a place, or nil if GTIDs cannot describe it. It reads the
// place's file from the start.
func (l *changeLog) historyAt(ctx context.Context, at place) (*history, error) {
	if !l.server.hasGTIDs() {
		return nil, nil
	}

	r, err := l.readHistory(ctx, at.File)
	if err != nil {
		return nil, err
	}
	defer r.close()

	err = r.advance(at, func(gtid) bool { return false })
	return r.before, err
}

// anotherServer returns the error for a position that cannot be found on a new server.
func anotherServer(problem string) error {
	return &changes.Diverged{Log: "the source is another server than in the last run, as after a failover, and " + problem}
}

// relocate translates a position from another server into this server's log, which ends at end. It
// returns a *changes.Diverged if the log has no such place.
func (l *changeLog) relocate(ctx context.Context, at position, end place) (position, error) {
	setting, logsReplicated := l.server.replicaUpdates()
	switch {
	case at.GTIDs == nil || len(at.GTIDs.Set) == 0 || !l.server.hasGTIDs():
		return at, anotherServer("the job cannot find its position there without GTIDs on both")
	case !logsReplicated:
		return at, anotherServer("its binary log omits what it has replicated, because " + setting + " is OFF")
	}

	// Find the first transaction that the job has not read.
	wanted := at.GTIDs
	file, err := l.fileWith(ctx, wanted.Set)
	if err != nil {
		return at, err
	}
	r, err := l.readHistory(ctx, file)
	if err != nil {
		return at, err
	}
	defer r.close()
	if err := r.advance(end, func(id gtid) bool { return !wanted.Set.has(id) }); err != nil {
		return at, err
	}

	// All that the job has read must precede that transaction. MariaDB's GTIDs are not unique, so
	// compare the timestamp of the last rows too.
	found := cmp.Or(r.before, &history{})
	hasAll := found.Set.contains(wanted.Set)
	hasOtherRows := found.Last == wanted.Last && found.Written != wanted.Written
	switch {
	case !hasAll && !r.at.before(end):
		return at, anotherServer("it lacks transactions that the job has read. If it is still catching up, run the job again later")
	case !hasAll || hasOtherRows || !r.at.canResume():
		return at, anotherServer("it has diverged: it has other transactions in place of, or among, those that the job has read")
	}

	at.Server = l.server.identity()
	at.place = r.at
	at.Created = r.created
	return at, nil
}

// fileWith returns the file that has the last transaction of a set or, if that file is purged, the
// file after it.
func (l *changeLog) fileWith(ctx context.Context, wanted gtidSet) (found string, _ error) {
	files, err := l.files(ctx)
	if err != nil {
		return "", err
	}

	for _, file := range slices.Backward(files) {
		r, err := l.readHistory(ctx, file.LogName)
		if err != nil {
			return "", err
		}
		r.close()

		if !wanted.contains(r.before.Set) { // an earlier file has transactions outside the set
			continue
		}
		found = file.LogName
		if !r.before.Set.contains(wanted) { // the set is not complete before this file
			break
		}
	}

	if found == "" {
		return "", anotherServer("it has diverged, or has purged transactions that the job has not read")
	}
	return found, nil
}
