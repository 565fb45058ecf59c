package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// sink is an open table. It appends to or replaces a single table by itself, and the sinks of table
// sets, upserts and mirrors wrap it. Its notes, which are small named records such as manifests,
// are rows of the metadata table.
type sink struct {
	*client
	relation
	env               Env
	to                string            // the destination's URL, as in stage.Place.To
	metadata, commits string            // qualified names of the bookkeeping tables
	id                string            // the table's random ID in hexadecimal, which is stored as a note
	prepares          bool              // new loads use prepared transactions
	announcements     []message.Message // warnings about what opening the sink has created
	spool             spool.Dir         // files with staged rows, for replaying a lost transaction
	parts             sync.Pool         // encoding buffers, for reuse
	advanced          atomic.Bool       // no sequence is behind the rows that this member has committed

	mu         sync.Mutex                // guards the fields below
	staged     map[string]*load          // open transactions that await the decision, by transaction ID
	heartbeats map[runstate.Token]func() // the function that stops each run's heartbeat
	warnings   []message.Message
}

var _ interface {
	stage.Table
	stage.Reconciler
	stage.Finder
	stage.Warner
	stage.Replacer
	features.Replaceable
	features.Revoker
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
	if err := s.attach(ctx, create); err != nil {
		return nil, errors.Join(dbconn.Refuse(err), c.close())
	}

	s.spool = spool.At(at, s.Identity())
	switch {
	case s.root:
		return newRoot(s), nil
	case s.Mode == "upsert":
		return s.openForUpserts(ctx, at)
	case s.member:
		return &member{memberFeatures: s, table: s}, nil
	}
	return s, nil
}

// attach resolves the table's name, checks the server and reads the table's ID. If there is no ID,
// it returns fs.ErrNotExist or, with create, sets up the bookkeeping tables and a new ID.
func (s *sink) attach(ctx context.Context, create bool) (err error) {
	s.relation, err = s.resolve(ctx, s.lookup)
	if err != nil {
		return err
	}
	s.metadata, s.commits = s.schema+".clinkctl_metadata", s.schema+".clinkctl_commits"

	type serverFacts struct {
		Standby, HasMetadata, HasCommits, LacksSchema bool
		MaxPrepared                                   int
		Role                                          string
	}
	// Unlike to_regclass, pg_class shows both tables or neither while another session creates them.
	server, err := dbconn.CollectOne[serverFacts](s.lookup(ctx, `SELECT pg_is_in_recovery() AS standby,
			current_setting('max_prepared_transactions') AS max_prepared,
			EXISTS (SELECT FROM pg_class WHERE relnamespace = id AND relname = 'clinkctl_metadata') AS has_metadata,
			EXISTS (SELECT FROM pg_class WHERE relnamespace = id AND relname = 'clinkctl_commits') AS has_commits,
			quote_ident(current_user) AS role, id IS NULL AS lacks_schema
		FROM to_regnamespace(arg1) id`, s.schema))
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
		s.id, err = s.readID(ctx)
		if sqlState(err) == insufficientPrivilege {
			return s.explainDenied(err, server.Role)
		}
		if err != nil || s.id != "" {
			return err
		}
	}

	// The table has no ID yet.
	if !create {
		return fmt.Errorf("nothing has been loaded into %s: %w", s.name, fs.ErrNotExist)
	}
	if err := s.checkNoSimilarTable(ctx, server.HasMetadata); err != nil {
		return err
	}
	switch {
	case !s.exists && !s.CreateTable && !s.root:
		return s.missing()
	case !server.HasMetadata:
		createsSchema := server.LacksSchema && s.CreateTable
		err := batch.Once(ctx, s.batchKey(fmt.Sprint(s.schema, createsSchema)), func(ctx context.Context) error {
			return s.createBookkeeping(ctx, server.Role, createsSchema)
		})
		if err != nil {
			return err
		}
	}

	// Another process may store an ID first, so read back the one that has won.
	var id [12]byte
	if _, err := io.ReadFull(s.env.Random, id[:]); err != nil {
		return err
	}
	err = s.createNote(ctx, stage.IDNote, id[:])
	hasLost := errors.Is(err, upsert.ErrConflict) || errors.Is(err, stage.ErrElsewhere)
	if err != nil && !hasLost {
		return err
	}
	s.id, err = s.readID(ctx)
	if err == nil && s.id == "" {
		return stage.ErrElsewhere
	}
	return err
}

// lookupOfID returns the lookup of the table's stored ID. It finds nothing on a standby, whose
// answers may be out of date.
func (s *sink) lookupOfID() lookup {
	return lookup{selectNote(s.metadata) + " AND NOT pg_is_in_recovery()", []string{s.bareName, stage.IDNote}}
}

// idIn returns the ID that lookupOfID has found, or "".
func idIn(found dbconn.Result) string {
	if found.Empty() {
		return ""
	}
	return found.Value()
}

// readID returns the table's stored ID, or "".
func (s *sink) readID(ctx context.Context) (string, error) {
	id := s.lookupOfID()
	found, err := s.lookup(ctx, id.sql, id.args...)
	return idIn(found), err
}

// compareID returns stage.ErrElsewhere unless lookupOfID has found the ID that the sink has.
func (s *sink) compareID(found dbconn.Result) error {
	if idIn(found) != s.id {
		return stage.ErrElsewhere
	}
	return nil
}

// checkID verifies that a connection leads to the database that was opened.
func (s *sink) checkID(ctx context.Context, conn *pgconn.PgConn) error {
	id := s.lookupOfID()
	found, err := lookupOn(conn)(ctx, id.sql, id.args...)
	if err != nil {
		return err
	}
	return s.compareID(found)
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

// list is read for a lookup with one column, whose values it returns.
func (s *sink) list(ctx context.Context, sql string, args ...string) ([]string, error) {
	result, err := s.read(ctx, sql, args...)
	return result.Values(), err
}

// read runs a lookup, and checks the table's ID in the same transaction.
func (s *sink) read(ctx context.Context, sql string, args ...string) (dbconn.Result, error) {
	results, err := s.lookupAll(ctx, s.lookupOfID(), lookup{sql, args})
	if err == nil {
		err = s.compareID(results[0])
	}
	if err != nil {
		return dbconn.Result{}, err
	}
	return results[1], nil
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

// Visible lists the artifacts that a run has committed to the table.
func (s *sink) Visible(ctx context.Context, run runstate.Token, _ string) ([]string, error) {
	return s.list(ctx, "SELECT artifact FROM "+s.commits+` WHERE target = arg1 AND run = arg2 AND `+notRevoked+` ORDER BY artifact COLLATE "C"`,
		s.bareName, string(run))
}
