package sqldb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"golang.org/x/sync/semaphore"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Catalog is a read-only session for many tables. It connects on first use, and may be a source.Locator.
type Catalog interface {
	// List returns the selected tables, in any order, and warnings.
	List(ctx context.Context, s *Selector) (tableset.Listing, error)
	// Attach sets m.DB to a database that takes snapshots of its own on the session's connection. It may
	// narrow m.Relation. It is called after List.
	Attach(m *Member)
	// Share locks the tables, takes one snapshot and sets each member's Fields. It may replace a
	// member's DB and Relation. From then on, Begin, End and Close are not called on the members'
	// databases, and Read is called only for as many readers as OpenTables allows. Any other use of
	// the server is exclusive, with no reader open.
	//
	// If tables have cursors, Share is first called for those alone. That snapshot is only queried, and
	// is ended through a database from Attach.
	Share(ctx context.Context, members []*Member) error
	io.Closer
}

// Member is a table of a shared snapshot.
type Member struct {
	tableset.Request
	Relation Relation
	DB       Database
	Fields   []Field
	Granted  bool // the role is known to have the privilege on every column
}

// SnapshotAttempts is how often a snapshot is taken before giving up with ErrRewritten.
const SnapshotAttempts = 5

// ErrRewritten reports that no snapshot had the rows of all its tables.
var ErrRewritten = errors.New("a table was truncated or rewritten during every attempt to take a snapshot; retry later")

// Vanished describes a listed table that no longer exists. The server's error is not wrapped, because it
// would count as permanent.
func Vanished(cause error) error {
	return fmt.Errorf("a table was dropped or renamed after the tables were listed (%v); run the job again", cause)
}

// tables implements tableset.Source: it lists the tables that a job selects, and reads them all in
// one snapshot.
type tables struct {
	ctx      context.Context // bounds every use of the server
	cancel   context.CancelFunc
	path     string // the source's URL, for messages
	dialect  Dialect
	catalog  Catalog
	selector *Selector
	readers  int64               // the limit on open readers, and the capacity of gate
	gate     *semaphore.Weighted // a reader takes one unit, and any other use of the server takes all
}

// OpenTables returns a tableset.Source that allows the given number of open readers. It does not connect.
func OpenTables(ctx context.Context, p plan.Plan, d Dialect, c Catalog, readers int) (source.Snapshot, error) {
	selector, err := NewSelector(p.Source)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	selector.WithIndexes = p.KeepDefinitions

	t := &tables{
		path:     p.Source.Path,
		dialect:  d,
		catalog:  c,
		selector: selector,
		readers:  int64(readers),
		gate:     semaphore.NewWeighted(int64(readers)),
	}
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t, nil
}

var _ tableset.Source = (*tables)(nil)

// enter waits for access to the server by acquiring units of the gate, which the caller must release
// with leave. The returned context also ends when the source is closed.
func (t *tables) enter(ctx context.Context, units int64) (_ context.Context, leave func(), _ error) {
	if err := t.ctx.Err(); err != nil {
		return nil, nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(t.ctx, cancel)
	if err := t.gate.Acquire(ctx, units); err != nil {
		stop()
		cancel()
		return nil, nil, err
	}

	leave = func() {
		stop()
		cancel()
		t.gate.Release(units)
	}
	return ctx, leave, nil
}

// List implements tableset.Source. It returns the tables that the job's patterns select, and the
// patterns that select nothing.
func (t *tables) List(ctx context.Context) (tableset.Listing, error) {
	defer stall.Wait(ctx, "connect and list the tables of source", t.path)()
	l, err := alone(ctx, t, func(ctx context.Context) (tableset.Listing, error) { return t.catalog.List(ctx, t.selector) })
	if err != nil {
		return tableset.Listing{}, fmt.Errorf("list the tables of %s: %w", t.path, dbconn.Refuse(err))
	}

	t.selector.complete(&l)
	return l, nil
}

// Begin implements tableset.Source. It takes one snapshot of the requested tables, and returns a
// source for each, in the same order.
func (t *tables) Begin(ctx context.Context, requests []tableset.Request, log *slog.Logger) ([]source.Snapshot, error) {
	all := make([]*table, len(requests))
	sources := make([]source.Snapshot, len(requests))
	for i, r := range requests {
		relation, err := t.dialect.table(r.Plan.Source.Table)
		if err != nil {
			return nil, err
		}
		m := &Member{Request: r, Relation: relation}
		t.catalog.Attach(m)

		s := &snapshot{ctx: t.ctx, db: m.DB, dialect: t.dialect, plan: r.Plan, relation: m.Relation}
		all[i] = &table{local: s, s: s, set: t, attached: m, low: r.Low}
		sources[i] = all[i]
	}

	// Choose the cursors' upper bounds first, since only a later snapshot is certain to contain all
	// rows up to them.
	if err := settleAll(ctx, t, all, log); err != nil {
		return nil, err
	}
	if err := t.share(ctx, all); err != nil {
		return nil, err
	}
	return sources, nil
}

// share takes one snapshot of some tables, and makes them use it.
func (t *tables) share(ctx context.Context, all []*table) error {
	defer stall.Wait(ctx, "lock the tables and take a snapshot of source", t.path)()

	// Share gets copies, because it may replace each member's database and relation.
	members := make([]*Member, len(all))
	for i, own := range all {
		members[i] = new(*own.attached)
	}
	err := t.exclusively(ctx, func(ctx context.Context) error { return t.catalog.Share(ctx, members) })
	if err != nil {
		return fmt.Errorf("take a snapshot of %s: %w", t.path, dbconn.Refuse(err))
	}

	for i, m := range members {
		s := all[i].s
		s.db = m.DB
		s.relation = m.Relation
		s.granted = m.Granted
		if err := s.setFields(m.Fields); err != nil {
			return all[i].blame(err)
		}
	}
	return nil
}

// Reached implements source.Locator. It names the database that is read, if the URL can leave that
// choice to the environment.
func (t *tables) Reached() string {
	if c, ok := t.catalog.(source.Locator); ok {
		return c.Reached()
	}
	return ""
}

// Close cancels every use of the server, and ends the session that all tables share.
func (t *tables) Close() error {
	t.cancel()
	return t.catalog.Close()
}

// errManyTables is returned by the methods below, which exist only to satisfy source.Snapshot. Rows
// are read from the sources that Begin returns.
var errManyTables = errors.New("a source of many tables has no rows of its own")

func (*tables) Split(context.Context) ([]runstate.Split, error)  { return nil, errManyTables }
func (*tables) Head(context.Context) ([]byte, error)             { return nil, errManyTables }
func (*tables) Infer(context.Context) ([]columnar.Column, error) { return nil, errManyTables }
func (*tables) Copies(context.Context) (bool, error)             { return false, errManyTables }
func (*tables) Bind(context.Context, plan.Plan) error            { return errManyTables }
func (*tables) Open(context.Context, runstate.Range) (source.Reader, error) {
	return nil, errManyTables
}
func (*tables) Check(context.Context, []runstate.Range) ([]message.Message, error) {
	return nil, errManyTables
}
func (*tables) Size(runstate.Range) int64 { return 0 }
