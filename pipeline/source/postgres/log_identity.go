package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

const (
	// exclusiveWait limits the wait of ALTER TABLE for its lock. It is short, because the
	// application's statements queue behind an ALTER TABLE that waits.
	exclusiveWait = 100 * time.Millisecond

	// identityTimeout limits all attempts to alter one leaf.
	identityTimeout = 5 * time.Second
)

// lackingFull returns the leaves that need REPLICA IDENTITY FULL and do not have it.
func (t *followed) lackingFull() []relationInfo {
	return slices.DeleteFunc(slices.Clone(t.leaves), func(leaf relationInfo) bool { return t.needsFull(leaf) == "" })
}

// setFull returns the statement that gives the relation REPLICA IDENTITY FULL.
func (r relationInfo) setFull() string { return "ALTER TABLE " + r.Name + " REPLICA IDENTITY FULL;" }

// identityStatements returns the statements that give REPLICA IDENTITY FULL to the leaves that need
// it.
func (t *followed) identityStatements() (statements []string) {
	for _, leaf := range t.lackingFull() {
		statements = append(statements, leaf.setFull())
	}
	return statements
}

// indexIdentity returns a statement that makes a unique index the replica identity, as an
// alternative to FULL. It returns "" if the table has partitions, children or an identity already,
// or if no index would be enough for the job.
func (t *followed) indexIdentity() string {
	if len(t.leaves) != 1 || t.leaves[0].OID != t.root.OID || t.root.Identity != nil {
		return ""
	}

	// Try each index on a copy of the leaf's description.
	for _, key := range t.Table.Unique {
		leaf := t.leaves[0]
		leaf.Identity = key.Columns
		if t.needsFull(leaf) == "" {
			return "ALTER TABLE " + leaf.Name + " REPLICA IDENTITY USING INDEX " + key.Name + ";"
		}
	}
	return ""
}

// setIdentities gives REPLICA IDENTITY FULL to the leaves that need it. On success it returns
// changes.ErrRetry, so that the run starts over with the altered tables.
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

// setIdentity gives one leaf REPLICA IDENTITY FULL, in a transaction of its own. Before the commit,
// EXPLAIN makes the server check that every publication still allows updates and deletes of the
// leaf. If one does not, the change is rolled back.
func (l *changeLog) setIdentity(ctx context.Context, leaf relationInfo) error {
	explain := fmt.Sprintf("EXPLAIN DELETE FROM ONLY %s; EXPLAIN UPDATE ONLY %[1]s SET %s = DEFAULT",
		leaf.Name, sqldb.Postgres.Quote(leaf.Columns[0].Name))
	policy := retry.Policy{
		Backoff:   retry.Exponential(100*time.Millisecond, 500*time.Millisecond),
		Timeout:   identityTimeout,
		Retryable: isLockFailure,
	}

	err := policy.Do(ctx, func() error {
		// This weaker lock makes autovacuum give way, and holds up no read or write. It has a
		// separate transaction, because upgrading the lock could deadlock.
		if err := l.lockAlone(ctx, identityTimeout, "LOCK TABLE ONLY "+leaf.Name+" IN SHARE UPDATE EXCLUSIVE MODE;", nil); err != nil {
			return err
		}
		return l.lockAlone(ctx, exclusiveWait, leaf.setFull(), func() error { return l.exec(ctx, explain) })
	})

	switch {
	case err == nil:
		return nil
	case isLockFailure(err):
		return fmt.Errorf("cannot set REPLICA IDENTITY FULL on %s while %w", leaf.Name, changes.ErrInUse)
	case errorCode(err) == undefinedTable:
		return changes.ErrRetry
	case errorCode(err) == invalidColumnReference:
		return sqldb.Refusef("REPLICA IDENTITY FULL would make updates of %s fail, because a publication omits some of its columns; change the job, or exclude the table", leaf.Name)
	default:
		return fmt.Errorf("set REPLICA IDENTITY FULL on %s: %w", leaf.Name, err)
	}
}
