package mysql

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// Change capture reads the binary log as a client that the server stores nothing about.

// position is where a job continues in the log, with all that it must remember between runs. It is
// stored as JSON in changes.Window.Position.
type position struct {
	Lock   string `json:"lock"`   // the name of the job's lock, for GET_LOCK
	Server string `json:"server"` // the server's UUID, or on MariaDB its ID
	place

	// Created is the timestamp of the file's first event. It distinguishes the file from a later one
	// with the same name.
	Created uint32    `json:"created"`
	Time    time.Time `json:"time"`            // when the window was read
	Commit  int64     `json:"commit"`          // the highest changerows.Commit position so far
	GTIDs   *history  `json:"gtids,omitempty"` // nil if the server has none

	// UnreliableUntil is a later place, up to which the server may have skipped the actions of
	// foreign keys because it was restarted; see noteRestart.
	UnreliableUntil place `json:"unreliable_until,omitzero"`

	// Prepared lists, by XID, the tables that each prepared but unfinished XA transaction changes.
	Prepared map[string][]tablename.Name `json:"prepared,omitempty"`
	Tables   map[string]tableState       `json:"tables"` // by Ref
}

// nextCommit assigns the next commit number to a transaction or copy that starts at a place. micros
// is its Unix time. The numbers increase even if two copies have the same place, or the log starts
// over.
func (p *position) nextCommit(at place, micros int64) changerows.Commit {
	p.Commit = max(p.Commit+1, at.ordinal())
	return changerows.Commit{Position: p.Commit, Micros: micros}
}

// place is an offset in a file of the log.
type place struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
}

func (p place) String() string { return fmt.Sprintf("%s:%d", p.File, p.Offset) }

// fileNumber returns the number in the file's name, such as 12 for binlog.000012.
func (p place) fileNumber() int64 { return dbconn.Integer(strings.TrimPrefix(path.Ext(p.File), ".")) }

// ordinal combines the file's number and the offset into one number that grows along the log.
func (p place) ordinal() int64 { return p.fileNumber()<<40 + p.Offset }

func (p place) before(q place) bool {
	return cmp.Or(cmp.Compare(p.fileNumber(), q.fileNumber()), cmp.Compare(p.Offset, q.Offset)) < 0
}

// canResume reports whether reading can start at the place, since the protocol's offsets have only
// 32 bits. A large transaction can go beyond that limit, and the server then starts a new file.
func (p place) canResume() bool { return p.Offset <= math.MaxUint32 }

// changeLog implements changes.Log. It is a job's access to one server's binary log.
type changeLog struct {
	ctx     context.Context // bounds every use of the server
	address dbconn.MySQLSource
	session func() *database // returns a session that has not connected; see pinnedSession
	pin     serverPin

	control  *database // the session that holds the job's lock; it has no transaction
	server   server
	account  string               // USER@HOST
	locked   string               // the name of the job's lock, once it is held
	present  place                // where the log ended when the first window was read
	charsets map[string]*charset  // by name
	sizes    map[string]tableSize // of the tables that have needed a copy, by Ref
}

// connect opens the control session and reads the server's settings, unless that is already done.
func (l *changeLog) connect(ctx context.Context) (err error) {
	if l.control != nil {
		return nil
	}

	db := l.pinnedSession()
	err = db.configure(ctx)
	if err == nil { // some SQL modes change what SHOW CREATE TABLE prints
		err = db.Exec(ctx, "SET SESSION autocommit = 1, sql_mode = '', sql_quote_show_create = 1")
	}
	if err == nil {
		l.server, err = readServer(ctx, db)
	}
	var user dbconn.Result
	if err == nil {
		user, err = db.Unprepared(ctx, "SELECT CURRENT_USER()")
	}
	if err != nil {
		return errors.Join(err, db.Close())
	}

	l.control = db
	l.account = user.Value()
	l.charsets = map[string]*charset{}
	l.sizes = map[string]tableSize{}
	return nil
}

// open connects and returns the request's position. Except in a dry run, it also takes the job's
// lock on the server, so that no other process runs the job at the same time.
func (l *changeLog) open(ctx context.Context, r changes.Request) (at position, _ error) {
	if r.From != nil {
		// A restart copies every table again, so it can do without a valid position.
		if err := json.Unmarshal(r.From, &at); err != nil && !r.Restart {
			return at, fmt.Errorf("decode the stored position: %w", err)
		}
	}
	at.Lock = cmp.Or(at.Lock, fmt.Sprintf("clinkctl_changes_%.16x", sha256.Sum256([]byte(r.Owner+r.Job))))

	if err := l.connect(ctx); err != nil {
		return at, err
	}
	if l.locked == at.Lock || r.DryRun {
		return at, nil
	}

	type userLock struct {
		Acquired bool
		Holder   string
	}
	lock, err := dbconn.CollectOne[userLock](l.control.Query(ctx,
		"SELECT GET_LOCK(?, 0) AS acquired, IS_USED_LOCK(?) AS holder", at.Lock, at.Lock))
	if err != nil {
		return at, err
	}
	if !lock.Acquired {
		return at, cause.Tag(fmt.Errorf("another process is running this job, on the server's connection %s; %s",
			lock.Holder, dbconn.LostHolder), stage.ErrBusy)
	}

	l.locked = at.Lock
	return at, nil
}

func quoteTable(name tablename.Name) string {
	return sqldb.MySQL.Quote(name.Schema) + "." + sqldb.MySQL.Quote(name.Table)
}

// Holds implements changes.Log. It reports whether a table now has a row in which the text of a
// column equals value, byte for byte.
func (l *changeLog) Holds(ctx context.Context, table tablename.Name, column, value string) (bool, error) {
	if err := l.connect(ctx); err != nil {
		return false, err
	}

	query := fmt.Sprintf("SELECT 1 FROM %s WHERE CAST(%s AS CHAR) = CAST(? AS BINARY) LIMIT 1",
		quoteTable(table), sqldb.MySQL.Quote(column))
	rows, err := l.control.Query(ctx, query, value)
	return !rows.Empty(), err
}

// Close releases the job's lock and closes the control session.
func (l *changeLog) Close() error {
	db := l.control
	if db == nil {
		return nil
	}
	l.control, l.locked = nil, ""

	// Release the lock explicitly, so that it is free before the next process can ask for it.
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return errors.Join(db.Exec(ctx, "DO RELEASE_ALL_LOCKS()"), db.Close())
}
