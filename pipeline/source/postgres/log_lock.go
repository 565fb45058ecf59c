package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

// slotLock is the advisory lock that keeps other processes from using a job's replication slot.
type slotLock struct {
	holder *pgconn.PgConn // the connection that holds the lock; nil until the lock is first requested
	slot   string         // the name of the locked slot; "" until the lock is granted
}

// check returns an error if the holder's session has ended, and the lock with it.
func (l slotLock) check(ctx context.Context) error {
	if l.holder == nil {
		return nil
	}
	return dbconn.Exec(ctx, l.holder, "SELECT 1")
}

// lockSlot takes the advisory lock for a slot, unless this process has it already. If another
// process has the lock, the error matches stage.ErrBusy.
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

	// The holder may be a replication connection, which accepts no parameters.
	granted, err := dbconn.QueryLast(ctx, l.lock.holder,
		"SELECT pg_try_advisory_lock(hashtext('clinkctl slot'), hashtext("+literal(slot)+"))")
	if err != nil {
		return err
	}
	if granted.Value() != "t" {
		return cause.Tag(fmt.Errorf("another process is reading the slot %s; %s", slot, dbconn.LostHolder), stage.ErrBusy)
	}

	l.lock.slot = slot
	return nil
}

// privateSession returns a connection that has a server session to itself, and so can hold the
// lock. A pooler would pass the lock on to its other clients. If the control connection may be
// pooled, privateSession therefore opens a replication connection, which a pooler cannot share.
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

// unlockSlot releases the lock, and closes the connection if it was opened only to hold the lock.
// Disconnecting alone is not enough: the next process could ask for the lock before the server has
// ended the session.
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

// literal returns text as a SQL string literal that means the same under either value of
// standard_conforming_strings.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}
