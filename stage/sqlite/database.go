package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// pragmas configure each connection. EXTRA also syncs the deletion of the rollback journal, which is the commit
// point. The cache of 32 MiB delays the moment at which a load locks readers out.
const pragmas = "mode=rw&_pragma=busy_timeout(100)&_pragma=synchronous(extra)&_pragma=cache_size(-32768)"

// databases shares one database among the stores of each file.
type databases struct {
	mu   sync.Mutex
	open map[string]*database // by path
}

// database has the connections to a file, which need not exist.
type database struct {
	path    string
	pool    *sql.DB
	writing chan struct{} // queues this process's writers, which would otherwise poll for the lock
	users   int           // guarded by databases.mu
	keys    keyCache
}

func (shared *databases) acquire(path string) *database {
	shared.mu.Lock()
	defer shared.mu.Unlock()

	if shared.open[path] == nil {
		db := &database{path: path, writing: make(chan struct{}, 1)}
		db.pool, _ = sql.Open("sqlite", db.dsn()) // it fails only for an unknown driver
		db.pool.SetMaxOpenConns(4)
		db.pool.SetMaxIdleConns(4)
		shared.open[path] = db
	}
	shared.open[path].users++
	return shared.open[path]
}

func (shared *databases) release(db *database) error {
	shared.mu.Lock()
	defer shared.mu.Unlock()

	db.users--
	if db.users > 0 {
		return nil
	}
	delete(shared.open, db.path)
	return db.pool.Close()
}

func (db *database) dsn() string {
	return (&url.URL{Scheme: "file", Path: filepath.ToSlash(db.path), RawQuery: pragmas}).String()
}

func (db *database) isMissing() bool {
	_, err := os.Stat(db.path)
	return errors.Is(err, fs.ErrNotExist)
}

// create makes an empty database, unless the file exists. It must not open an existing file, because closing
// that would release all of the process's locks on it.
func (db *database) create() error {
	if _, err := vfs.MkdirAll(vfs.OS(), filepath.Dir(db.path)); err != nil {
		return stage.Refuse(err)
	}

	file, err := os.OpenFile(db.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return stage.Refuse(err)
	}
	return file.Close() // the first commit syncs the directory
}

// checkWritable fails unless a journal can be created beside the file, or in its nearest existing parent.
func (db *database) checkWritable() error {
	for dir := filepath.Dir(db.path); ; dir = filepath.Dir(dir) {
		file, err := os.CreateTemp(dir, ".clinkctl-doctor-")
		if err == nil {
			return errors.Join(file.Close(), os.Remove(file.Name()))
		}
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return err
		}
	}
}

// session is a transaction on one connection.
type session struct {
	db       *database
	conn     *sql.Conn
	timeout  time.Duration
	prepared map[string]*sql.Stmt
	ended    func() // lets the next writer begin, or deletes the copy of a trial
}

// The ways to begin a transaction. The query takes the read lock, so that no later statement has to wait.
const (
	beginRead  = "BEGIN; SELECT 1 FROM sqlite_schema LIMIT 1"
	beginWrite = "BEGIN IMMEDIATE"
)

// begin starts a transaction, which the caller must roll back even after a commit. setup runs before it.
func (db *database) begin(ctx context.Context, timeout time.Duration, setup, begin string) (*session, error) {
	x := &session{db: db, timeout: timeout, prepared: map[string]*sql.Stmt{}, ended: func() {}}
	if begin == beginWrite {
		select {
		case db.writing <- struct{}{}:
			x.ended = sync.OnceFunc(func() { <-db.writing })
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	err := x.whileLocked(ctx, func() (err error) {
		x.conn, err = db.pool.Conn(ctx)
		if err != nil {
			return err
		}
		if _, err = x.conn.ExecContext(ctx, setup+begin); err != nil {
			x.release()
		}
		return err
	})
	if err != nil {
		x.ended()
		return nil, refuse(err)
	}
	return x, nil
}

// whileLocked repeats an operation for as long as another connection has the lock, up to the timeout.
func (x *session) whileLocked(ctx context.Context, attempt func() error) error {
	err := alter.LockPolicy(ctx, x.timeout).Do(ctx, func() error {
		if err := attempt(); codeOf(err) != codes.SQLITE_BUSY {
			return err
		}
		return stage.ErrBusy
	})
	if errors.Is(err, stage.ErrBusy) {
		return advice.Errorf("%w: %s has another writer or, unless it is in WAL mode, a reader; %s", stage.ErrBusy, x.db.path, upsert.LockAdvice(backendName))
	}
	return err
}

func (x *session) commit(ctx context.Context) error {
	return classify(x.whileLocked(ctx, func() error {
		_, err := x.conn.ExecContext(context.WithoutCancel(ctx), "COMMIT")
		return err
	}))
}

// Rollback ends the transaction, unless it has committed, and frees its connection. It is idempotent.
func (x *session) Rollback() {
	x.release()
	x.ended()
}

func (x *session) release() {
	if x.conn == nil {
		return
	}

	// Errors mean that the transaction has already ended.
	x.unprepare()
	_, _ = x.conn.ExecContext(context.Background(), "ROLLBACK")
	_ = x.conn.Close()
	x.conn = nil
}

func (x *session) unprepare() {
	for _, statement := range x.prepared {
		_ = statement.Close() // it has no effect that could be lost
	}
	clear(x.prepared)
}

func (x *session) prepare(ctx context.Context, statement string) (_ *sql.Stmt, err error) {
	if x.prepared[statement] == nil {
		prepared, err := x.conn.PrepareContext(ctx, statement)
		if err != nil {
			return nil, err
		}
		x.prepared[statement] = prepared
	}
	return x.prepared[statement], ctx.Err()
}

// exec runs a statement, and returns how many rows it has changed. It does not interrupt the statement, because
// watching ctx would cost more than writing a row.
func (x *session) exec(ctx context.Context, statement string, args ...any) (int64, error) {
	prepared, err := x.prepare(ctx, statement)
	if err != nil {
		return 0, classify(err)
	}
	result, err := prepared.Exec(args...)
	if err != nil {
		return 0, classify(err)
	}
	return result.RowsAffected()
}

// query visits the rows of a result. A row is valid only during its visit.
func (x *session) query(ctx context.Context, statement string, args []any, visit func(row []any) error) error {
	prepared, err := x.prepare(ctx, statement)
	if err != nil {
		return refuse(err)
	}
	rows, err := prepared.Query(args...)
	if err != nil {
		return refuse(err)
	}
	defer rows.Close()

	names, err := rows.Columns()
	row, targets := make([]any, len(names)), make([]any, len(names))
	for i := range row {
		targets[i] = &row[i]
	}
	for err == nil && rows.Next() {
		if err = cmp.Or(rows.Scan(targets...), ctx.Err()); err == nil {
			err = visit(row)
		}
	}
	return cmp.Or(err, refuse(rows.Err()))
}

// texts returns a small result as text. NULL becomes "".
func (x *session) texts(ctx context.Context, statement string, args ...any) (rows [][]string, err error) {
	err = x.query(ctx, statement, args, func(row []any) error {
		texts := make([]string, len(row))
		for i, value := range row {
			texts[i] = string(appendValue(nil, value))
		}
		rows = append(rows, texts)
		return nil
	})
	return rows, err
}

// codeOf returns SQLite's primary result code for an error, or 0.
func codeOf(err error) int {
	if e, ok := errors.AsType[*sqlite.Error](err); ok {
		return e.Code() & 0xff
	}
	return 0
}

// isPermanent reports whether a retry cannot fix an error.
func isPermanent(err error) bool {
	switch codeOf(err) {
	case codes.SQLITE_ERROR, codes.SQLITE_READONLY, codes.SQLITE_CANTOPEN, codes.SQLITE_NOTADB, codes.SQLITE_CORRUPT:
		return true
	}
	return false
}

func refuse(err error) error {
	if isPermanent(err) {
		return stage.Refuse(err)
	}
	return err
}

// classify translates the error of a write as upsert.Table.Apply describes.
func classify(err error) error {
	switch code := codeOf(err); {
	case code == codes.SQLITE_CONSTRAINT, code == codes.SQLITE_MISMATCH, code == codes.SQLITE_TOOBIG:
		return &stage.Violation{Err: fmt.Errorf("%w: %v", stage.ErrRejected, err)}
	case isPermanent(err):
		return fmt.Errorf("%w: %v", stage.ErrRejected, err)
	}
	return err
}
