package mysql

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
)

// MySQL writes a transaction to the binary log before snapshots can see it. Throughout that gap, its
// session owns its GTID or, if it has none, counts as an ongoing anonymous transaction. The
// application's open transactions do neither, so the job can wait for just the commits in progress.
//
// https://dev.mysql.com/doc/en/replication-gtids-lifecycle.html

// visibilityTimeout is twice the highest binlog_group_commit_sync_delay.
const visibilityTimeout = 2 * time.Second

// awaitVisible reports whether a new snapshot has every transaction before a place that the server has
// reported as the end of its log. It gives the commits in progress time to finish.
func (l *changeLog) awaitVisible(ctx context.Context, end place) (bool, error) {
	committing, err := l.ownedGTIDs(ctx)
	if err != nil {
		return false, err
	}

	// Wait only for the GTIDs that are owned now. Later transactions are logged after end.
	policy := retry.Policy{Backoff: retry.Exponential(time.Millisecond, 20*time.Millisecond), Timeout: visibilityTimeout}
	return policy.Poll(ctx, func() (bool, error) {
		if len(committing) > 0 {
			owned, err := l.ownedGTIDs(ctx)
			if err != nil {
				return false, err
			}
			committing = slices.DeleteFunc(committing, func(gtid string) bool { return !slices.Contains(owned, gtid) })
		}
		if len(committing) > 0 {
			return false, nil
		}
		return l.anonymousAreVisible(ctx, end)
	})
}

// ownedGTIDs identifies the transactions with a GTID that are committing now. It returns the parts
// NUMBER#SESSION of a list such as UUID:7#12:8#15,UUID:TAG:3#9.
func (l *changeLog) ownedGTIDs(ctx context.Context) ([]string, error) {
	rows, err := l.control.Unprepared(ctx, "SELECT @@global.gtid_owned")
	if err != nil {
		return nil, err
	}
	parts := strings.FieldsFunc(rows.Value(), func(r rune) bool { return strings.ContainsRune(":, \n", r) })
	return slices.DeleteFunc(parts, func(part string) bool { return !strings.Contains(part, "#") }), nil
}

// anonymousAreVisible reports whether all transactions without a GTID before end are known to have
// committed.
func (l *changeLog) anonymousAreVisible(ctx context.Context, end place) (bool, error) {
	// Read the log's end first, so that the count below covers all transactions up to there.
	later, err := readLogState(ctx, l.control)
	if err != nil {
		return false, err
	}
	status, err := l.control.showVariables(ctx, "SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'")
	if len(status) == 0 {
		return false, err
	}

	ongoing := dbconn.Integer(status["ongoing_anonymous_transaction_count"])
	if ongoing == 0 {
		return true, nil
	}

	// If the server commits in log order, an uncommitted transaction before end would be ongoing
	// along with all that follow it. There would then be more ongoing transactions than follow end.
	if l.server["binlog_order_commits"] != "ON" || later.end == end || !end.canResume() {
		return false, nil
	}
	following, err := l.countAnonymous(ctx, end, later.end)
	return following >= ongoing, err
}

// countAnonymous returns a lower bound of the number of transactions without a GTID between two places.
func (l *changeLog) countAnonymous(ctx context.Context, from, to place) (n int64, _ error) {
	s, err := l.dump(ctx, from)
	if err != nil {
		return 0, err
	}
	defer s.close()

	s.wants = func(*replication.RowsEvent) bool { return false }
	for err == nil && s.at.before(to) {
		err = s.next(func(e *replication.BinlogEvent) error {
			if e.Header.EventType == replication.ANONYMOUS_GTID_EVENT {
				n++
			}
			return nil
		})
	}
	if err == errEndOfLog { // the rest of the log is not durable yet
		return n, nil
	}
	return n, err
}
