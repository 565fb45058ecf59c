package mysql

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
)

// A job continues on another server from the place in that server's log before which it has exactly the
// transactions that the job has read. A replica that is behind, has transactions of its own before there, or
// has committed them in another order has no such place.

// historyReader finds the history at each place of the log.
type historyReader struct {
	*stream
	before *history // the stream's place; nil if GTIDs cannot describe it
}

// readHistory starts at the beginning of a file. The caller closes the result.
func (l *changeLog) readHistory(ctx context.Context, file string) (*historyReader, error) {
	set := gtidSet{}
	if !l.server.isMariaDB() { // a file does not list those that came with a backup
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

var errFound = errors.New("the place is found")

// advance reads up to a place, or to the start of the first transaction for which stop is true.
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
	case errEndOfLog: // the rest is not durable yet
		return changes.ErrRetry
	}
	return err
}

// historyAt returns the history before a place, or nil. It reads that file up to there.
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

func anotherServer(problem string) error {
	return &changes.Diverged{Log: "the source is another server than in the last run, as after a failover, and " + problem}
}

// relocate returns a position in this server's log, which ends at a place, for that of another server.
func (l *changeLog) relocate(ctx context.Context, at position, end place) (position, error) {
	setting, logsReplicated := l.server.replicaUpdates()
	switch {
	case at.GTIDs == nil || len(at.GTIDs.Set) == 0 || !l.server.hasGTIDs():
		return at, anotherServer("the job cannot find its position there without GTIDs on both")
	case !logsReplicated:
		return at, anotherServer("its binary log omits what it has replicated, because " + setting + " is OFF")
	}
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

// fileWith returns the file that has the last transaction of a set or, if that is purged, the one after it.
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
		if !wanted.contains(r.before.Set) {
			continue
		}
		found = file.LogName
		if !r.before.Set.contains(wanted) {
			break
		}
	}
	if found == "" {
		return "", anotherServer("it has diverged, or has purged transactions that the job has not read")
	}
	return found, nil
}
