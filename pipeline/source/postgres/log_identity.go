package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// The application's statements queue behind an ALTER TABLE that waits for its lock. The timeout is just
// above the default deadlock_timeout, after which autovacuum gives way.
const (
	identityLockTimeout = "1200ms"
	identityAttempts    = 3
)

// lackingFull returns the leaves that need REPLICA IDENTITY FULL and do not have it.
func (t *followed) lackingFull() []relationInfo {
	return slices.DeleteFunc(slices.Clone(t.leaves), func(leaf relationInfo) bool { return t.needsFull(leaf) == "" })
}

func (r relationInfo) setFull() string { return "ALTER TABLE " + r.Name + " REPLICA IDENTITY FULL;" }

func (t *followed) identityStatements() (statements []string) {
	for _, leaf := range t.lackingFull() {
		statements = append(statements, leaf.setFull())
	}
	return statements
}

// setIdentities gives REPLICA IDENTITY FULL to the leaves that need it, and then asks for a new listing,
// in which a replica identity index is no longer a key.
func (b *batch) setIdentities(ctx context.Context) error {
	for _, t := range b.tables {
		for _, leaf := range t.lackingFull() {
			if err := b.log.setIdentity(ctx, leaf); err != nil {
				return tablename.Wrap(t.Table.Ref, err)
			}
			b.request.Logger.Info("set REPLICA IDENTITY FULL, because "+t.needsFull(leaf), "table", leaf.Name)
		}
	}
	return changes.ErrRetry
}

// setIdentity alters one leaf in its own transaction. EXPLAIN makes the server check that every publication
// still allows updates and deletes, and rolls the change back otherwise.
func (l *changeLog) setIdentity(ctx context.Context, leaf relationInfo) error {
	statements := fmt.Sprintf("SET LOCAL lock_timeout = '%s'; %s EXPLAIN DELETE FROM ONLY %s; EXPLAIN UPDATE ONLY %[3]s SET %s = DEFAULT",
		identityLockTimeout, leaf.setFull(), leaf.Name, sqldb.Postgres.Quote(leaf.Columns[0].Name))
	isBusy := func(err error) bool { return errorCode(err) == lockNotAvailable }
	policy := retry.Policy{Backoff: retry.Exponential(500*time.Millisecond, time.Second), Attempts: identityAttempts, Retryable: isBusy}
	switch err := policy.Do(ctx, func() error { return l.exec(ctx, statements) }); {
	case err == nil:
		return nil
	case isBusy(err):
		return fmt.Errorf("cannot set REPLICA IDENTITY FULL on %s while %w", leaf.Name, changes.ErrInUse)
	case errorCode(err) == undefinedTable:
		return changes.ErrRetry
	case errorCode(err) == invalidColumnReference:
		return sqldb.Refusef("REPLICA IDENTITY FULL would make updates of %s fail, because a publication omits some of its columns; change the job, or exclude the table", leaf.Name)
	default:
		return fmt.Errorf("set REPLICA IDENTITY FULL on %s: %w", leaf.Name, err)
	}
}
