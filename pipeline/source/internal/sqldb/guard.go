package sqldb

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/stage"
)

// bounds is the range low < cursor <= high that a run may export according to the lag alone. The lag
// is the time that the job allows between assigning a cursor value and committing its row.
type bounds struct {
	low, high *columnar.Int128
	at        time.Time // the server's time for which high was chosen
}

// guard lowers a cursor's upper bound so that the job does not pass rows that have yet to commit. It
// returns the highest value up to b.high that is below the rows of all open transactions, and the
// reason if that is not b.high. It is called outside a snapshot, and leaves no snapshot open.
type guard func(ctx context.Context, b bounds) (*columnar.Int128, cursorcheck.Hold, error)

// openGuard returns the guard that the database supports, or nil if the database cannot show open
// transactions. It must be called in a snapshot.
func (s *snapshot) openGuard(ctx context.Context) (guard, error) {
	if s.cursor.kind == columnar.Int64 {
		return s.openIDGuard(ctx)
	}

	switch db := s.db.(type) {
	case WriterLister:
		list, err := db.WatchWriters(ctx)
		return writerGuard{s, list}.bound, err
	case DirtyReader:
		return dirtyGuard{s, db}.bound, nil
	}
	return nil, nil
}

// overdueAge is the age from which a transaction that holds back the bound deserves a warning.
func (s *snapshot) overdueAge() time.Duration {
	if s.onlyWaitsForWriters() {
		return 10 * longestWait
	}
	return max(10*s.lag(), time.Second)
}

// longestWait is the longest that a run waits for open transactions, unless its lag is longer.
const longestWait = time.Minute

// Limited is a Database that cannot always see the transactions that may commit rows late.
type Limited interface {
	// CursorLimit tells the user what the session cannot see, or returns "". integer is true for an
	// integer cursor, and false for a time cursor. It is called outside a snapshot.
	CursorLimit(ctx context.Context, r Relation, integer bool) (string, error)
}

// Diagnose implements features.SourceDiagnoser. It reports an unusable cursor, or one that cannot be
// fully checked against open transactions, and what diagnoseServer finds.
func (s *snapshot) Diagnose(ctx context.Context, d *stage.Diagnosis) {
	note, err := s.cursorNote(ctx)
	reportCursor(d, note, err)
	if err == nil {
		s.diagnoseServer(ctx, d)
	}
}

// diagnoseServer adds the database's own checks. Change capture checks the server with its log instead.
func (s *snapshot) diagnoseServer(ctx context.Context, d *stage.Diagnosis) {
	if db, ok := s.db.(features.SourceDiagnoser); ok && !s.plan.CapturesChanges() {
		db.Diagnose(ctx, d)
	}
}

// reportCursor adds the results of cursorNote to a diagnosis. A note is not a failure.
func reportCursor(d *stage.Diagnosis, note string, err error) {
	if err != nil {
		d.Fail("cursor", err.Error(), "correct the problem that the error names")
	} else if note != "" {
		d.Pass("open transactions", note)
	}
}

// cursorNote explains why the job's cursor cannot be fully checked against open transactions. It
// returns "" if the check is complete, or if the job has no cursor. It may end the snapshot.
func (s *snapshot) cursorNote(ctx context.Context) (string, error) {
	if _, ok := s.db.(Limited); !ok || s.plan.Source.Cursor == nil {
		return "", nil
	}

	if err := s.openCursor(ctx); err != nil || s.cursor == nil {
		return "", s.failed(err)
	}
	if err := s.end(ctx); err != nil {
		return "", s.failed(err)
	}
	return s.cursorLimit(ctx)
}

// cursorLimit is cursorNote for a caller that has opened the cursor and ended the snapshot.
func (s *snapshot) cursorLimit(ctx context.Context) (string, error) {
	db, ok := s.db.(Limited)
	if !ok || s.cursor == nil {
		return "", nil
	}

	note, err := db.CursorLimit(ctx, s.relation, s.cursor.kind == columnar.Int64)
	return note, s.failed(err)
}

// ReplicaLimit is the CursorLimit of a replica.
const ReplicaLimit = "a replica does not show the primary's open transactions, so only the lag protects rows that commit late"
