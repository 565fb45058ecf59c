package postgres

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
)

const (
	// publishTimeout limits the attempts to lock a table in order to publish or unpublish it. No read
	// or write of the application waits for that lock.
	publishTimeout = 30 * time.Second

	// editsPerRequest bounds the edits that the server goes on to make after the job has been killed.
	editsPerRequest = 50
)

// errUnwritable means that a table was not added, because it has lost its key since it was checked.
var errUnwritable = errors.New("the table has lost its key")

// editPublication makes edits in order, each in a transaction of its own, and retries an edit while its
// table is locked. It stops at the first that fails, and returns how many it has made.
func (l *changeLog) editPublication(ctx context.Context, edits ...publicationEdit) (made int, _ error) {
	policy := retry.Policy{
		Backoff:   retry.Exponential(50*time.Millisecond, time.Second),
		Timeout:   publishTimeout,
		Retryable: isLockFailure,
	}

	for made < len(edits) {
		err := policy.Do(ctx, func() error {
			n, err := l.sendEdits(ctx, edits[made:min(len(edits), made+editsPerRequest)])
			made += n
			if n > 0 && isLockFailure(err) {
				return nil // another table is locked now, which gets the whole timeout
			}
			return err
		})
		if err != nil {
			return made, err
		}
	}
	return made, nil
}

// sendEdits sends the transactions of some edits in one request, and returns how many have committed.
// The server stops at the first error. It never waits for the client while a table is locked.
func (l *changeLog) sendEdits(ctx context.Context, edits []publicationEdit) (committed int, _ error) {
	var script strings.Builder
	for _, e := range edits {
		script.WriteString(l.beginWrite() + "; " + withLockLimit(publishTimeout, e.statement))
		if e.oid != "" {
			script.WriteString("; " + assertWritable(e.publication, e.oid))
		}
		script.WriteString("; COMMIT; ")
	}

	results, err := l.control.leader.Exec(ctx, script.String()).ReadAll()
	for _, result := range results {
		if result.Err == nil && result.CommandTag.String() == "COMMIT" {
			committed++
		}
	}
	if err == nil {
		return committed, nil
	}

	_ = l.exec(ctx, "ROLLBACK") // fails only if the connection is lost
	if errorCode(err) == divisionByZero {
		return committed, errUnwritable
	}
	return committed, withHint(dbconn.Classify(err))
}

// assertWritable returns a statement that fails if the publication makes the table with the given OID
// unwritable. It divides by zero then, because only a procedural language could raise another error.
func assertWritable(publication, oid string) string {
	return "SELECT 1 / (NOT EXISTS (" + unwritableMembers(publication) + " AND c.oid = " + literal(oid) + "))::int AS stays_writable"
}
