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
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// sink is an open table. It appends to or replaces a single table by itself, and the sinks of table
// sets, upserts and mirrors wrap it. Its notes, which are small named records such as manifests,
// are rows of the metadata table.
type sink struct {
	*client
	relation
	env               Env
	to                string      // the destination's URL, as in stage.Place.To
	metadata, commits string      // qualified names of the bookkeeping tables
	id                string      // the table's random ID in hexadecimal, which is stored as a note
	prepares          bool        // new loads use prepared transactions
	announcements     []string    // warnings about what opening the sink has created
	spool             spool.Dir   // files with staged rows, for replaying a lost transaction
	parts             sync.Pool   // encoding buffers, for reuse
	advanced          atomic.Bool // no sequence is behind the rows that this member has committed

	mu         sync.Mutex                // guards the fields below
	staged     map[string]*load          // open transactions that await the decision, by transaction ID
	heartbeats map[runstate.Token]func() // the function that stops each run's heartbeat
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
	features.Replaceable
	stage.Reviewer
	stage.Announcer
} = (*sink)(nil)

// open implements stage.Backend.Open. It returns the kind of sink that the place's mode and its
// role in a table set call for. With create, it sets up the bookkeeping if that is missing.
func (b *backend) open(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
	c, err := b.newClient(at)
	if err != nil {
		return nil, err
	}

	s := &sink{client: c, env: b.env, to: at.To, staged: map[string]*load{}, heartbeats: map[runstate.Token]func(){}}
	attach := func(ctx context.Context, conn *pgconn.PgConn) error { return s.attach(ctx, conn, create) }
	if err = c.transact(ctx, attach); err == errNoSchema {
		if err = s.createSchema(ctx); err == nil {
			err = c.transact(ctx, attach)
		}
	}
	if err != nil {
		return nil, errors.Join(dbconn.Refuse(err), c.close())
	}

	s.spool = spool.At(at, s.Identity())
	switch {
	case s.root:
		return &root{ledger: s, notes: s}, nil
	case s.Mode == "upsert":
		return s.openForUpserts(ctx, at)
	case s.member:
		return &member{memberFeatures: s, table: s}, nil
	}
	return s, nil
}

// attach resolves the table's name, checks the server and reads the table's ID. If there is no ID,
// it returns fs.ErrNotExist or, with create, sets up the bookkeeping tables and a new ID. It
// returns errNoSchema if the caller has to create the schema first.
func (s *sink) attach(ctx context.Context, conn *pgconn.PgConn, create bool) (err error) {
	if s.relation, err = s.resolve(ctx, conn); err != nil {
		return err
	}
	s.metadata, s.commits = s.schema+".clinkctl_metadata", s.schema+".clinkctl_commits"

	type serverFacts struct {
		Standby, HasMetadata, HasCommits, LacksSchema bool
		MaxPrepared                                   int
		Role                                          string
	}
	// Unlike to_regclass, pg_class shows both tables or neither while another session creates them.
	server, err := dbconn.CollectOne[serverFacts](dbconn.Query(ctx, conn, `SELECT pg_is_in_recovery() AS standby,
			current_setting('max_prepared_transactions') AS max_prepared,
			EXISTS (SELECT FROM pg_class WHERE relnamespace = id AND relname = 'clinkctl_metadata') AS has_metadata,
			EXISTS (SELECT FROM pg_class WHERE relnamespace = id AND relname = 'clinkctl_commits') AS has_commits,
			quote_ident(current_user) AS role, id IS NULL AS lacks_schema
		FROM to_regnamespace($1) id`, s.schema))
	if err != nil {
		return err
	}

	s.prepares = s.twoPhase != "off" && server.MaxPrepared > 0

	switch {
	case server.Standby:
		return stage.Refuse(errors.New("the server is a read-only standby; connect to the primary"))
	case server.HasMetadata != server.HasCommits:
		return stage.Refuse(fmt.Errorf("only one of %s and %s exists; restore the other, or drop both to forget all committed keys",
			s.metadata, s.commits))
	case create && s.twoPhase == "on" && !s.prepares:
		return stage.Refuse(advice.Errorf("two_phase is on, but the server has prepared transactions disabled; set max_prepared_transactions above 0 and restart it, or use %s",
			advice.Value("two_phase", "auto")))
	case server.HasMetadata:
		s.id, err = s.readID(ctx, conn)
		if sqlState(err) == insufficientPrivilege {
			return s.explainDenied(err, server.Role)
		}
		if err != nil || s.id != "" {
			return err
		}
	}

	// The table has no ID yet.
	switch {
	case !create:
		return fmt.Errorf("nothing has been loaded into %s: %w", s.name, fs.ErrNotExist)
	case !s.exists && !s.CreateTable && !s.root:
		return s.missing()
	case server.LacksSchema && s.createsSchema():
		return errNoSchema
	case !server.HasMetadata:
		if err := s.createBookkeeping(ctx, conn, server.Role); err != nil {
			return err
		}
	}

	// Another process may store an ID first, so read back the one that has won.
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

// readID returns the table's stored ID. It returns "" if there is none, or on a standby, whose
// answers may be out of date.
func (s *sink) readID(ctx context.Context, conn *pgconn.PgConn) (string, error) {
	rows, err := dbconn.Query(ctx, conn, s.selectID(), s.bareName, stage.IDNote)
	if rows.Empty() {
		return "", err
	}
	return rows.Value(), nil
}

// checkID verifies that a connection leads to the database that was opened.
func (s *sink) checkID(ctx context.Context, conn *pgconn.PgConn) error {
	id, err := s.readID(ctx, conn)
	if err == nil && id != s.id {
		return stage.ErrElsewhere
	}
	return err
}

// query runs a statement in a transaction of its own, after checking the table's ID.
func (s *sink) query(ctx context.Context, sql string, args ...any) (rows dbconn.Result, err error) {
	err = s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		if err = s.checkID(ctx, conn); err == nil {
			rows, err = dbconn.Query(ctx, conn, sql, args...)
		}
		return err
	})
	return rows, err
}

// list runs a read-only query with one column, and returns its values.
func (s *sink) list(ctx context.Context, sql string, args ...any) ([]string, error) {
	result, err := s.read(ctx, sql, args...)
	return result.Values(), err
}

// read runs a query and the check of the table's ID in one round trip. It sees the ID only after
// the query has run, so sql must modify nothing.
func (s *sink) read(ctx context.Context, sql string, args ...any) (result dbconn.Result, err error) {
	var batch pgconn.Batch
	add := func(sql string, args ...any) {
		params := make([][]byte, len(args))
		for i, arg := range args {
			params[i] = fmt.Append([]byte{}, arg)
		}
		batch.ExecParams(sql, params, nil, nil, nil)
	}

	add("BEGIN ISOLATION LEVEL READ COMMITTED")
	add("SELECT set_config('lock_timeout', $1, true), set_config('statement_timeout', '0', true)",
		milliseconds(yield.LockTimeout(ctx, s.lockTimeout)))
	add(s.selectID(), s.bareName, stage.IDNote)
	add(sql, args...)
	add("COMMIT")

	err = s.withConnection(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		results, err := dbconn.ReadResults(conn.ExecBatch(ctx, &batch))
		if err != nil {
			return err
		}

		id, selected := results[2], results[3]
		if id.Empty() || id.Value() != s.id {
			return stage.ErrElsewhere
		}
		result = selected
		return nil
	})
	return result, err
}

const identityPrefix = "db:postgres:"

// Identity identifies the table by its stored ID, whichever URL leads to it.
func (s *sink) Identity() string { return identityPrefix + s.id }

// Close stops the heartbeats and rolls back the open transactions. Prepared transactions and spool
// files remain.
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

// insertNote returns a statement that stores a note. Its parameters are the table's bare name, the
// note's name and the data in hexadecimal. onConflict follows ON CONFLICT DO. The statement returns
// a row only if it has written one.
func (s *sink) insertNote(onConflict string) string {
	return "INSERT INTO " + s.metadata +
		" (target, name, data) VALUES ($1, $2, decode($3, 'hex')) ON CONFLICT (target, name) DO " + onConflict + " RETURNING name"
}

// selectNote returns a query for a note's data in hexadecimal. Its parameters are the table's bare
// name and the note's name.
func (s *sink) selectNote() string {
	return "SELECT encode(data, 'hex') FROM " + s.metadata + " WHERE target = $1 AND name = $2"
}

// selectID returns the query of selectNote, changed to find nothing on a standby.
func (s *sink) selectID() string { return s.selectNote() + " AND NOT pg_is_in_recovery()" }

// PutNote creates a note, or returns fs.ErrExist if the name is taken.
func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	if err := stage.CheckNote(name); err != nil {
		return err
	}

	inserted, err := s.query(ctx, s.insertNote("NOTHING"), s.bareName, name, hex.EncodeToString(data))
	if err == nil && inserted.Empty() {
		return fmt.Errorf("%s: %w", name, fs.ErrExist)
	}
	return err
}

// Note returns a note's data, or fs.ErrNotExist.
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

// MarksWithPrefix lists the table's commit records (marks) whose names start with prefix, in order.
func (s *sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	return s.list(ctx, "SELECT name FROM "+s.metadata+" WHERE target = $1 AND starts_with(name, $2) AND name LIKE $3 ORDER BY 1",
		s.bareName, prefix, stage.MarkNote("%"))
}

// Marks lists the names of all of the table's commit records.
func (s *sink) Marks(ctx context.Context) ([]string, error) {
	return s.MarksWithPrefix(ctx, stage.Hidden)
}

// Visible lists the artifacts that a run has committed to the table.
func (s *sink) Visible(ctx context.Context, run runstate.Token, _ string) ([]string, error) {
	return s.list(ctx, "SELECT artifact FROM "+s.commits+` WHERE target = $1 AND run = $2 ORDER BY artifact COLLATE "C"`,
		s.bareName, run)
}
