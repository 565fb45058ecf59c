package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"time"

	"modernc.org/sqlite"
)

// beginTrial starts a transaction in a private copy of the database. Rows can then be tried while the source is
// read, without the write lock. SQLite deletes the copy when its connection ends, even by a crash.
func (db *database) beginTrial(ctx context.Context, timeout time.Duration) (_ *session, err error) {
	scratch, _ := sql.Open("sqlite", "") // it fails only for an unknown driver
	x := &session{db: db, timeout: timeout, prepared: map[string]*sql.Stmt{}, ended: func() { _ = scratch.Close() }}

	x.conn, err = scratch.Conn(ctx)
	if err == nil {
		err = x.whileLocked(ctx, func() error { return x.conn.Raw(db.copyTo) })
	}
	if err == nil {
		_, err = x.conn.ExecContext(ctx, enforceKeys+"BEGIN")
	}
	if err != nil {
		x.Rollback()
		return nil, fmt.Errorf("copy %s to a temporary file, to try the rows: %w", db.path, refuse(err))
	}
	return x, nil
}

// copyTo replaces the content of a driver's connection with the database's.
func (db *database) copyTo(conn any) error {
	type restorer interface {
		NewRestore(source string) (*sqlite.Backup, error)
	}
	restore, err := conn.(restorer).NewRestore(db.dsn())
	if err != nil {
		return err
	}

	_, err = restore.Step(-1) // all pages
	return cmp.Or(err, restore.Finish())
}
