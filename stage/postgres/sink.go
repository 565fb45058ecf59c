package postgres

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// sink is an open table.
type sink struct {
	*client
	relation
	env               Env
	to                string
	metadata, commits string // qualified names of the bookkeeping tables
	id                string // random, in hexadecimal; stored per table
	prepares          bool   // new loads use prepared transactions
	spool             spool.Dir
	parts             sync.Pool

	mu         sync.Mutex
	staged     map[string]*load // open transactions that await the decision, by transaction ID
	heartbeats map[runstate.Token]func()
	warnings   []string
}

var _ interface {
	stage.Stager
	stage.RowRestager
	stage.SchemaChecker
	stage.Reconciler
	stage.Finder
	stage.Lister
	stage.MarkLister
	stage.Warner
	stage.Replacer
} = (*sink)(nil)

// lockDDL serializes CREATE TABLE IF NOT EXISTS, which fails if it runs concurrently. The key is
// "clinkctl" in ASCII.
const lockDDL = `SELECT pg_advisory_xact_lock(x'636c696e6b63746c'::bigint);`

const createBookkeeping = lockDDL + `
CREATE TABLE IF NOT EXISTS %s (
	target text, name text COLLATE "C", data bytea NOT NULL, updated_at timestamptz NOT NULL DEFAULT now(),
	PRIMARY KEY (target, name));
CREATE TABLE IF NOT EXISTS %s (
	target text, run text COLLATE "C", artifact text, receipt text, mode text NOT NULL, row_count bigint,
	seq bigint GENERATED ALWAYS AS IDENTITY, loaded_at timestamptz NOT NULL DEFAULT now(),
	PRIMARY KEY (target, run, artifact))`

func (env Env) open(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
	c, err := newClient(at)
	if err != nil {
		return nil, err
	}
	s := &sink{client: c, env: env, to: at.To, staged: map[string]*load{}, heartbeats: map[runstate.Token]func(){}}
	if err := c.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error { return s.attach(ctx, conn, create) }); err != nil {
		return nil, errors.Join(refuse(err), c.close())
	}
	s.spool = spool.At(at, s.Identity())
	if s.Mode == "upsert" {
		return s.upserts(ctx, at)
	}
	return s, nil
}

// attach checks the server and reads the table's ID. With create, it sets up what is missing.
func (s *sink) attach(ctx context.Context, conn *pgconn.PgConn, create bool) (err error) {
	if s.relation, err = resolve(ctx, conn, s.Table); err != nil {
		return err
	}
	s.metadata, s.commits = s.schema+".clinkctl_metadata", s.schema+".clinkctl_commits"
	rows, err := dbconn.Query(ctx, conn, `SELECT pg_is_in_recovery(), current_setting('max_prepared_transactions'),
		to_regclass($1) IS NOT NULL, to_regclass($2) IS NOT NULL`, s.metadata, s.commits)
	if err != nil {
		return err
	}
	standby, hasMetadata, hasCommits := rows[0][0] == "t", rows[0][2] == "t", rows[0][3] == "t"
	s.prepares = s.twoPhase != "off" && rows[0][1] != "0"
	switch {
	case standby:
		return stage.Refuse(errors.New("the server is a read-only standby; connect to the primary"))
	case hasMetadata != hasCommits:
		return stage.Refuse(fmt.Errorf("only one of %s and %s exists; restore the other, or drop both to forget all committed keys", s.metadata, s.commits))
	case create && s.twoPhase == "on" && !s.prepares:
		return stage.Refuse(errors.New("two_phase is on, but the server has prepared transactions disabled; set max_prepared_transactions above 0 and restart it, or use two_phase: auto"))
	case hasMetadata:
		if s.id, err = s.readID(ctx, conn); err != nil || s.id != "" {
			return err
		}
	}
	switch {
	case !create:
		return fmt.Errorf("nothing has been loaded into %s: %w", s.name, fs.ErrNotExist)
	case !s.exists && !s.CreateTable:
		return s.missing()
	case !hasMetadata:
		if err := conn.Exec(ctx, fmt.Sprintf(createBookkeeping, s.metadata, s.commits)).Close(); err != nil {
			return fmt.Errorf("create %s and %s: %w; the schema must exist, and the first load needs the CREATE privilege on it", s.metadata, s.commits, err)
		}
	}
	var id [12]byte
	if _, err := io.ReadFull(s.env.Random, id[:]); err != nil {
		return err
	}
	if _, err := dbconn.Query(ctx, conn, s.insertNote("NOTHING"), s.bareName, stage.IDNote, hex.EncodeToString(id[:])); err != nil {
		return err
	}
	s.id, err = s.readID(ctx, conn)
	return err
}

// readID returns "" if there is no ID, or on a standby, whose answers may be out of date.
func (s *sink) readID(ctx context.Context, conn *pgconn.PgConn) (string, error) {
	rows, err := dbconn.Query(ctx, conn, s.selectNote()+" AND NOT pg_is_in_recovery()", s.bareName, stage.IDNote)
	if len(rows) == 0 {
		return "", err
	}
	return rows[0][0], nil
}

// checkID verifies that a connection leads to the database that was opened.
func (s *sink) checkID(ctx context.Context, conn *pgconn.PgConn) error {
	id, err := s.readID(ctx, conn)
	if err == nil && id != s.id {
		return stage.ErrElsewhere
	}
	return err
}

// query runs a statement in a transaction of its own.
func (s *sink) query(ctx context.Context, sql string, args ...any) (rows [][]string, err error) {
	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		if err = s.checkID(ctx, conn); err == nil {
			rows, err = dbconn.Query(ctx, conn, sql, args...)
		}
		return err
	})
	return rows, err
}

// list is query for a single column.
func (s *sink) list(ctx context.Context, sql string, args ...any) ([]string, error) {
	rows, err := s.query(ctx, sql, args...)
	return slices.Concat(rows...), err
}

func (s *sink) Identity() string { return "db:postgres:" + s.id }

// Close ends the open transactions. Prepared transactions and spool files remain.
func (s *sink) Close() error {
	s.mu.Lock()
	runs := slices.Collect(maps.Keys(s.heartbeats))
	s.mu.Unlock()
	for _, run := range runs {
		s.setHeartbeat(run, nil)
	}
	s.rollBackOpen(func(string) bool { return true })
	return s.close()
}

func (s *sink) insertNote(onConflict string) string {
	return "INSERT INTO " + s.metadata + " (target, name, data) VALUES ($1, $2, decode($3, 'hex')) ON CONFLICT (target, name) DO " + onConflict + " RETURNING name"
}

func (s *sink) selectNote() string {
	return "SELECT encode(data, 'hex') FROM " + s.metadata + " WHERE target = $1 AND name = $2"
}

func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	if err := stage.CheckNote(name); err != nil {
		return err
	}
	inserted, err := s.list(ctx, s.insertNote("NOTHING"), s.bareName, name, hex.EncodeToString(data))
	if err == nil && len(inserted) == 0 {
		return fmt.Errorf("%s: %w", name, fs.ErrExist)
	}
	return err
}

func (s *sink) Note(ctx context.Context, name string) ([]byte, error) {
	found, err := s.list(ctx, s.selectNote(), s.bareName, name)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return hex.DecodeString(found[0])
}

func (s *sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	return s.list(ctx, "SELECT name FROM "+s.metadata+" WHERE target = $1 AND starts_with(name, $2) AND name LIKE $3 ORDER BY 1", s.bareName, prefix, stage.MarkNote("%"))
}

func (s *sink) Marks(ctx context.Context) ([]string, error) {
	return s.MarksWithPrefix(ctx, stage.Hidden)
}

func (s *sink) Visible(ctx context.Context, run runstate.Token, _ string) ([]string, error) {
	return s.list(ctx, "SELECT artifact FROM "+s.commits+` WHERE target = $1 AND run = $2 ORDER BY artifact COLLATE "C"`, s.bareName, run)
}
