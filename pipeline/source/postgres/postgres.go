// Package postgres reads a PostgreSQL table, view or query from one snapshot.
//
// It uses only unnamed statements and transaction-scoped settings, so it works through a
// transaction pooler.
package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Connector returns the source for postgres:// URLs.
func Connector() source.Connector {
	return source.Connector{
		Name: "postgres", Schemes: []string{"postgres", "postgresql"},
		Resolve:  func(url, _ string) (string, error) { return dbconn.RedactPostgres(url) },
		ParseURL: dbconn.PostgresServer,
		Open: func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			if p.CapturesChanges() {
				return openChanges(ctx, p)
			}
			if len(p.Source.Tables) > 0 {
				readers := max(1, p.Subtasks)
				return sqldb.OpenTables(ctx, p, sqldb.Postgres, newCatalog(p.Source.URL, readers), readers)
			}
			db := &database{url: p.Source.URL, idle: make(chan *pgconn.PgConn, max(1, p.Subtasks)), security: rowSecurityFor(p)}
			return sqldb.Open(ctx, p, sqldb.Postgres, db, func() sqldb.Catalog { return newCatalog(p.Source.URL, 1) })
		},
	}
}

type database struct {
	url      string
	cfg      *dbconn.PostgresConfig
	leader   *pgconn.PgConn      // takes the snapshot
	snapshot string              // its exported name, if there are several parts
	idle     chan *pgconn.PgConn // connections in the snapshot that are not reading
	begin    string              // starts a transaction with the leader's settings
	imported string              // the name of a snapshot that the leader takes over
	settings string              // optional; makes the local settings of each query outside a transaction
	security rowSecurity
	locks    *locks // nil until it has connected
}

func (db *database) connect(ctx context.Context) (err error) {
	if db.leader != nil {
		return nil
	}
	if db.cfg, err = dbconn.Postgres(db.url); err != nil {
		return err
	}
	db.leader, err = dial(ctx, db.cfg)
	if err != nil {
		return err
	}
	db.locks = &locks{cfg: db.cfg, conns: []*pgconn.PgConn{db.leader}}
	db.idle <- db.leader
	return nil
}

// Reached implements source.Locator.
func (db *database) Reached() string { return dbconn.PostgresDatabase(db.url) }

func (db *database) Begin(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	if err := db.connect(ctx); err != nil {
		return nil, err
	}
	db.begin = db.beginStatements()
	if err := db.takeSnapshot(ctx, func() error { return lock(ctx, db.leader, r) }, nil); err != nil {
		return nil, err
	}
	return db.inspect(ctx, r)
}

// inspect finishes setting up a snapshot, and returns the relation's columns.
func (db *database) inspect(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	if err := db.findPolicy(ctx, r); err != nil {
		return nil, err
	}
	if err := db.fixMoney(ctx, r); err != nil {
		return nil, err
	}
	fields, err := db.describe(ctx, r)
	if err != nil {
		return nil, err
	}
	return fields, db.checkEncoding(fields)
}

// lock locks a relation's tables by planning a query. LOCK TABLE needs more privileges, and
// supports neither queries nor materialized views.
func lock(ctx context.Context, conn *pgconn.PgConn, r sqldb.Relation) error {
	query := r.Select()
	if r.Table == "" {
		query = r.Select("*") // or the planner would skip unused subqueries
	}
	_, err := start(ctx, conn, query+" LIMIT 0", r.Args, nil).Close()
	return withHint(dbconn.Classify(err))
}

func withHint(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Hint != "" {
		return fmt.Errorf("%w. %s", err, e.Hint)
	}
	return err
}

// withTimeoutHint says how to lift the server's time limit, if that has ended a read.
func withTimeoutHint(err error) error {
	var setting string
	switch code := errorCode(err); {
	case code == queryCanceled && strings.Contains(err.Error(), "statement timeout"):
		setting = "statement_timeout"
	case code == transactionTimeout:
		setting = "transaction_timeout"
	default:
		return err
	}
	return fmt.Errorf("%w; to lift the limit, add options=-c%%20%s=0 to the parameters of the source's URL", err, setting)
}

// SQLSTATE codes.
const (
	transactionTimeout    = "25P04"
	undefinedSchema       = "3F000"
	deadlockDetected      = "40P01"
	insufficientPrivilege = "42501"
	undefinedTable        = "42P01"
	queryCanceled         = "57014"
	adminShutdown         = "57P01"
)

const (
	txIdle   = 'I'
	txFailed = 'E'
)

func errorCode(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

func start(ctx context.Context, conn *pgconn.PgConn, query string, args []string, formats []int16) *pgconn.ResultReader {
	var params [][]byte
	for _, arg := range args {
		params = append(params, []byte(arg))
	}
	return conn.ExecParams(ctx, query, params, nil, nil, formats)
}

func (db *database) Query(ctx context.Context, query string, args ...string) (dbconn.Result, error) {
	values := make([]any, len(args))
	for i, arg := range args {
		values[i] = arg
	}
	if db.settings != "" && db.leader.TxStatus() == txIdle {
		return dbconn.QueryWith(ctx, db.leader, db.settings, query, values...)
	}
	return dbconn.Query(ctx, db.leader, query, values...)
}

func (db *database) Close() error {
	for len(db.idle) > 0 {
		disconnect(<-db.idle)
	}
	db.locks.close()
	return nil
}

// disconnect ends a session on a best-effort basis; the server rolls back in any case.
func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_ = dbconn.Exec(ctx, conn, "ROLLBACK") // lets a pooler keep its server connection
	dbconn.Disconnect(ctx, conn)
}
