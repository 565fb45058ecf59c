package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	identityPrefix = "db:mysql:"
	metadataTable  = "clinkctl_metadata"
	driverPacket   = 64 << 20 // the driver's own limit on a request, in bytes

	// The server's error numbers.
	noSuchDatabase   = 1049
	duplicateKey     = 1062
	tableDenied      = 1142
	columnDenied     = 1143
	noSuchTable      = 1146
	unknownCollation = 1273
	unconvertible    = 3988 // a character set lacks a character; MariaDB substitutes ? instead
)

// errorNumber returns the server's number for err, or 0 if err is nil or not from the server.
func errorNumber(err error) uint16 {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number
	}
	return 0
}

// store implements upsert.Store. It gives access to one destination table and its metadata records.
// Those are small named values, such as commit records, in the database's metadataTable, where the
// column target says which table they belong to.
type store struct {
	settings
	*pool
	role               sqlsink.Role
	to                 string         // the destination's URL
	database, bareName string         // unquoted; bareName is also the target of the records
	name, metadata     string         // the table and the metadata table, qualified and quoted
	zone               *time.Location // the session's time zone; nil for UTC

	lostScales string // a warning from Layout; see scaleWarning
	closed     sync.Once
}

// Info implements sqlsink.Store.
func (s *store) Info() sqlsink.Info {
	return sqlsink.Info{
		Settings: s.Settings, Role: s.role, Server: "MySQL", To: s.to, Name: s.name, Catalog: s.catalogName(),
		Session: map[string]string{"time_zone": s.timeZone},
	}
}

// blame attributes an error, which may be nil, to the table.
func (s *store) blame(err error) error { return tablename.Blame(s.to, err) }

// connect decodes a destination's URL and options, and returns its store, which the caller must
// close. The table need not exist.
func connect(ctx context.Context, shared *pools, at stage.Place) (*store, error) {
	s := &store{settings: defaults, to: at.To, role: sqlsink.RoleOf(at)}
	s.AtomicAppend = false // expand stores the option, so a run that lacks it has begun to append in batches
	_, s.settings.Table = upsert.CutTable(at.To)
	to, err := dbconn.Connection(at)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	connection, _ := upsert.CutTable(to)

	s.database, s.bareName, err = splitName(s.settings.Table)
	if err = errors.Join(err, options.Read(backendName, placeOptions, options.Join(at.Reach, at.Shape), &s.settings)); err != nil {
		return nil, stage.Refuse(err)
	}
	s.zone, _ = parseZone(s.timeZone) // the option has been validated

	// The stores of a table set share a pool. A single table gets a private one.
	key := poolKey{url: connection, lockTimeout: s.lockTimeout, timeZone: s.timeZone}
	switch s.role {
	case sqlsink.SetRoot:
		s.database, s.bareName = rootTarget(s.database, s.bareName)
	case sqlsink.Single:
		shared = nil
	}
	if s.pool, err = shared.acquire(ctx, key); err != nil {
		return nil, err
	}

	s.database = cmp.Or(s.database, s.defaultDatabase)
	if s.database == "" {
		return nil, errors.Join(stage.Refuse(errors.New("the URL has no database; use mysql://USER@HOST/DATABASE")), s.Close())
	}
	s.name = quoteName(s.database) + "." + quoteName(s.bareName)
	s.metadata = quoteName(s.database) + "." + metadataTable
	s.bareName = s.foldName(s.bareName)
	return s, nil
}

// foldName returns a name in lower case if the server ignores the case of table names.
func (p *pool) foldName(name string) string {
	if p.foldsNames {
		return strings.ToLower(name)
	}
	return name
}

// Close releases the store's pool. It is idempotent.
func (s *store) Close() (err error) {
	s.closed.Do(func() { err = s.pool.release() })
	return err
}

// visitRows calls visit with each row's values as text, or nil for NULL, and closes rows. A row is
// valid only during its visit.
func visitRows(rows *sql.Rows, visit func(row [][]byte) error) error {
	defer rows.Close()
	return visitResult(rows, visit)
}

// visitResult is visitRows, but leaves rows open for its next result.
func visitResult(rows *sql.Rows, visit func(row [][]byte) error) error {
	names, err := rows.Columns()
	row, targets := make([][]byte, len(names)), make([]any, len(names))
	for i := range row {
		targets[i] = (*sql.RawBytes)(&row[i])
	}

	for err == nil && rows.Next() {
		if err = rows.Scan(targets...); err == nil {
			err = visit(row)
		}
	}
	return cmp.Or(err, dbconn.Classify(rows.Err()))
}

// scan visits the rows of a query. It does not count against the pool's limit on concurrent
// requests, because it may last long.
func (p *pool) scan(ctx context.Context, statement string, visit func(row [][]byte) error) error {
	rows, err := p.db.QueryContext(ctx, statement)
	if err != nil {
		return dbconn.Classify(err)
	}
	return visitRows(rows, visit)
}

// query runs a statement, and returns its whole result, which should be small. It waits if the pool
// is at its limit on concurrent requests. It never joins a batch, so the caller may hold a mutex.
func (p *pool) query(ctx context.Context, statement string, args ...any) (dbconn.Result, error) {
	defer p.request(ctx)()
	return p.read(ctx, statement, args...)
}

// read runs a statement at once, regardless of the limit on concurrent requests, and returns its
// whole result as strings. NULL becomes "".
func (p *pool) read(ctx context.Context, statement string, args ...any) (result dbconn.Result, err error) {
	rows, err := p.db.QueryContext(ctx, statement, args...)
	if err != nil {
		return result, dbconn.Classify(err)
	}
	defer rows.Close()
	return readResult(rows)
}

// readResult returns the current result of rows as strings.
func readResult(rows *sql.Rows) (result dbconn.Result, err error) {
	result.Columns, _ = rows.Columns() // visitResult reports the error
	err = visitResult(rows, func(row [][]byte) error {
		texts := make([]string, len(row))
		for i, value := range row {
			texts[i] = string(value)
		}
		result.Rows = append(result.Rows, texts)
		return nil
	})
	return result, err
}

// exec runs a statement outside a transaction, and discards its result.
func (p *pool) exec(ctx context.Context, statement string) error {
	defer p.request(ctx)()
	return execSingle(ctx, p.db, statement)
}

// check has the server validate a statement and its privileges without running it.
func (s *store) check(ctx context.Context, statement string) error {
	return s.checkAll(ctx, statement)[0]
}

// checkAll is check for several statements. It returns an error or nil for each.
func (s *store) checkAll(ctx context.Context, statements ...string) []error {
	steps := make([]step, len(statements))
	for i, statement := range statements {
		steps[i].sql = prepareOnly(statement)
	}

	errs := make([]error, len(statements))
	for i, a := range s.askAll(ctx, steps) {
		errs[i] = dbconn.Refuse(a.Err)
	}
	return errs
}

// prepareOnly returns the SQL of a step that prepares a statement, which may contain any text. Each
// such statement replaces the session's previous one.
func prepareOnly(statement string) string {
	return "SET @clinkctl_check = " + textLiteral(statement) + "; PREPARE clinkctl_check FROM @clinkctl_check; SELECT 1"
}

// createMetadata returns the statement that creates the metadata table.
func (s *store) createMetadata() string {
	return "CREATE TABLE IF NOT EXISTS " + s.metadata + " (target varbinary(255), name varbinary(255), data longblob NOT NULL, PRIMARY KEY (target, name)) ENGINE = InnoDB"
}

// updateRecord returns the statement that changes a metadata record if it still has the expected
// data.
func (s *store) updateRecord() string {
	return "UPDATE " + s.metadata + " SET data = ? WHERE target = ? AND name = ? AND data = ?"
}

// insertRecord returns the statement that creates a metadata record.
func (s *store) insertRecord() string {
	return "INSERT INTO " + s.metadata + " (data, target, name) VALUES (?, ?, ?)"
}

// setUp creates the metadata table if it is missing. It creates nothing if the run is bound to fail
// because the destination table does not exist.
func (s *store) setUp(ctx context.Context) error {
	if !s.CreateTable && s.role != sqlsink.SetRoot {
		columns, err := s.columns(ctx)
		if err != nil {
			return err
		}

		// A table that has an ID was dropped after an earlier run. It still opens, so that its records
		// can be read.
		if columns == nil {
			if id, _ := s.Get(ctx, stage.IDNote); id == nil {
				return cmp.Or(s.checkNoSimilarTable(ctx), s.missing())
			}
		}
	}

	err := s.check(ctx, s.updateRecord())
	if errorNumber(err) == noSuchTable {
		_, err = s.ask(ctx, step{sql: s.createMetadata() + "; SELECT 1"})
	}
	if dbconn.Permanent(err) {
		return fmt.Errorf("%w; the user needs the privileges CREATE, SELECT, INSERT and UPDATE on %s", err, s.metadata)
	}
	return err
}
