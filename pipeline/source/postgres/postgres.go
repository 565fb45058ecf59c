package postgres

import (
	"context"
	"errors"
	"fmt"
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
		Resolve:   func(url, _ string) (string, error) { return dbconn.RedactPostgres(url) },
		ParseURL:  dbconn.PostgresServer,
		TypeNames: typeNames(),
		Capabilities: &plan.Capabilities{
			ChangeLog:        true,
			ReplicationSlots: true,
			KeyRanges:        true,
			SharedSnapshots:  true,
			Definitions:      true,
			Yields:           true,
			RowSecurity:      true,
			WideDecimals:     true,
		},
		Open: func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			if p.CapturesChanges() {
				return openChanges(ctx, p)
			}

			if len(p.Source.Tables) > 0 {
				readers := max(1, p.Subtasks)
				return sqldb.OpenTables(ctx, p, sqldb.Postgres, newCatalog(p.Source.URL, readers), readers)
			}

			readers := max(1, p.Subtasks, p.AutoSubtasks)
			db := &database{url: p.Source.URL, idle: make(chan *pgconn.PgConn, readers), security: rowSecurityFor(p)}
			return sqldb.Open(ctx, p, sqldb.Postgres, db)
		},
	}
}

// database implements sqldb.Database for one table, view or query. Its first connection, the
// leader, takes the snapshot and holds the locks. Further connections join that snapshot to read
// parts of a table in parallel.
type database struct {
	url      string
	cfg      *dbconn.PostgresConfig
	leader   *pgconn.PgConn      // takes the snapshot
	snapshot string              // the snapshot's exported name as a SQL literal, or "" if it is not exported
	idle     chan *pgconn.PgConn // connections in the snapshot that are not reading
	begin    string              // the statements that start a transaction with the leader's settings
	imported string              // the name of another session's snapshot for the leader to use, or ""
	settings string              // an optional statement with local settings for each query outside a transaction
	security rowSecurity
	locks    *locks   // nil until the leader has connected
	sharer   *catalog // runs the queries of a table in a shared snapshot; otherwise nil
}

// connect opens the leader's connection, unless it is open already.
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

// Reached implements source.Locator. It names the database that the URL leads to, without
// connecting.
func (db *database) Reached() string { return dbconn.PostgresDatabase(db.url) }

// Begin implements sqldb.Database. It takes a snapshot, locks the relation's tables and returns its
// columns.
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

// inspect finishes setting up a snapshot and returns the relation's columns. It looks for row-level
// security policies, and adapts the read to the database's money format and encoding.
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
		// Without the columns, the planner would skip unused subqueries.
		query = r.Select("*")
	}

	_, err := start(ctx, conn, query+" LIMIT 0", r.Args, nil).Close()
	return withHint(dbconn.Classify(err))
}

// withHint appends the server's hint, if there is one, to the message of err.
func withHint(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Hint != "" {
		return fmt.Errorf("%w. %s", err, e.Hint)
	}
	return err
}

// SQLSTATE codes.
const (
	featureNotSupported   = "0A000"
	divisionByZero        = "22012"
	idleTooLong           = "25P03"
	transactionTimeout    = "25P04"
	undefinedSchema       = "3F000"
	serializationFailure  = "40001"
	deadlockDetected      = "40P01"
	insufficientPrivilege = "42501"
	undefinedTable        = "42P01"
	queryCanceled         = "57014"
	adminShutdown         = "57P01"
)

// txIdle is the result of pgconn.PgConn.TxStatus outside a transaction.
const txIdle = 'I'

// errorCode returns the SQLSTATE code of a server error, or "" for nil and any other error.
func errorCode(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// start sends a query with text arguments and returns the reader of its result. formats has the
// wire format of each result column; nil requests text for all of them.
func start(ctx context.Context, conn *pgconn.PgConn, query string, args []string, formats []int16) *pgconn.ResultReader {
	return conn.ExecParams(ctx, query, textParams(args), nil, nil, formats)
}

// textParams converts a query's arguments for the driver.
func textParams(args []string) (params [][]byte) {
	for _, arg := range args {
		params = append(params, []byte(arg))
	}
	return params
}

// Query implements sqldb.Database. It runs a query with a small result on the leader.
func (db *database) Query(ctx context.Context, query string, args ...string) (dbconn.Result, error) {
	if db.sharer != nil {
		return db.sharer.queryShared(ctx, query, args)
	}

	values := make([]any, len(args))
	for i, arg := range args {
		values[i] = arg
	}

	if db.settings != "" && db.leader.TxStatus() == txIdle {
		return dbconn.QueryWith(ctx, db.leader, db.settings, query, values...)
	}
	return dbconn.Query(ctx, db.leader, query, values...)
}

// Close disconnects the idle connections and stops watching the snapshot's locks.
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

	// An explicit rollback lets a pooler keep its server connection.
	_ = dbconn.Exec(ctx, conn, "ROLLBACK")
	dbconn.Disconnect(ctx, conn)
}
