package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// slotLock is the advisory lock that keeps other processes from a job's slot.
type slotLock struct {
	holder *pgconn.PgConn // nil until the lock is first requested
	slot   string         // "" until it is granted
}

// check fails if the lock has ended with its session.
func (l slotLock) check(ctx context.Context) error {
	if l.holder == nil {
		return nil
	}
	return dbconn.Exec(ctx, l.holder, "SELECT 1")
}

// lockSlot takes the lock, unless this process has it already.
func (l *changeLog) lockSlot(ctx context.Context, slot string) (err error) {
	if l.lock.slot == slot {
		return nil
	}
	if l.lock.holder == nil {
		l.lock.holder, err = l.privateSession(ctx)
		if err != nil {
			return err
		}
	}

	// A replication connection accepts no parameters.
	granted, err := dbconn.QueryLast(ctx, l.lock.holder,
		"SELECT pg_try_advisory_lock(hashtext('clinkctl slot'), hashtext("+literal(slot)+"))")
	if err != nil {
		return err
	}
	if granted.Value() != "t" {
		return fmt.Errorf("another process is reading the slot %s; %s%.0w", slot, dbconn.LostHolder, stage.ErrBusy)
	}

	l.lock.slot = slot
	return nil
}

// privateSession returns a connection whose session ends with it. A pooler would pass a lock on to its
// other clients, but it cannot share a replication connection.
func (l *changeLog) privateSession(ctx context.Context) (*pgconn.PgConn, error) {
	if dbconn.IsDirect(l.control.leader) {
		return l.control.leader, nil
	}

	if err := l.checkServer(ctx); err != nil {
		return nil, err
	}
	r, err := l.replicate(ctx)
	if err != nil {
		return nil, err
	}
	return r.conn, nil
}

// unlockSlot does not leave the lock to the end of its session, which the next process could overtake.
func (l *changeLog) unlockSlot(ctx context.Context) error {
	holder := l.lock.holder
	if holder == nil {
		return nil
	}
	l.lock = slotLock{}

	err := dbconn.Exec(ctx, holder, "SELECT pg_advisory_unlock_all()")
	if holder != l.control.leader {
		dbconn.Disconnect(ctx, holder)
	}
	return err
}

// literal quotes a string, whatever the session's standard_conforming_strings.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}
