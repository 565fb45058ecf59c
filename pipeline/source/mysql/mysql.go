// Package mysql reads a MySQL or MariaDB table, view or query from one snapshot, or tables from the binary log.
package mysql

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"regexp"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Connector returns the source for mysql:// and mariadb:// URLs.
func Connector() source.Connector {
	return source.Connector{
		Name: "mysql", Schemes: []string{"mysql", "mariadb"},
		Resolve: func(url, _ string) (string, error) {
			parsed, err := dbconn.ParseMySQLSource(url)
			if err != nil {
				return "", err
			}
			return parsed.Redacted(), nil
		},
		ParseURL: dbconn.MySQLSourceServer,
		Open:     openSource,
	}
}

func openSource(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
	parsed, invalid := dbconn.ParseMySQLSource(p.Source.URL)
	connect := func(ctx context.Context) (driver.Conn, *dbconn.Link, error) {
		if invalid != nil {
			return nil, nil, invalid
		}
		return parsed.Connect(ctx)
	}
	newConn := func() *sqldb.Conn { return &sqldb.Conn{Connect: connect} }
	session := func() *database {
		return &database{
			Conn:   newConn(),
			locks:  newSnapshotLocks(newConn),
			zone:   parsed.Zone,
			wanted: sqldb.WantedBy(p),
			packs:  !p.CapturesChanges(),
		}
	}
	captured := changerows.Connector{
		Dialect: sqldb.MySQL,
		NewLog:  func() changes.Log { return &changeLog{ctx: ctx, address: parsed, session: session} },
	}
	many := len(p.Source.Tables) > 0
	switch {
	case many && p.CapturesChanges():
		return captured.OpenTables(ctx, p, &catalog{database: session()}, 1)
	case many:
		return sqldb.OpenTables(ctx, p, sqldb.MySQL, &catalog{database: session()}, 1)
	case p.CapturesChanges():
		return captured.Open(ctx, p, session())
	}
	return sqldb.Open(ctx, p, sqldb.MySQL, session(), func() sqldb.Catalog { return &catalog{database: session()} })
}

type database struct {
	*sqldb.Conn
	locks   *snapshotLocks  // of the connection; nil if this value takes no snapshot
	shown   []shownColumn   // for a table
	zone    string          // of the session; "" is UTC
	local   map[string]bool // the TIMESTAMP columns, if there is a zone
	wanted  sqldb.Wanted
	omitted []string // the invisible columns that the job does not name
	pending pending

	packs     bool // see appendPacked; false for a copy, whose keys are compared with the log's text
	postpones bool // the job can do without a table that stays locked
}

const (
	repeatableRead = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"
	startSnapshot  = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"
)

func (db *database) Begin(ctx context.Context, r sqldb.Relation) (fields []sqldb.Field, err error) {
	if err := db.configure(ctx); err != nil {
		return nil, err
	}
	begin := func() error { return db.Exec(ctx, repeatableRead, startSnapshot) }
	err = db.beginLocked(ctx, []sqldb.Relation{r}, begin, func(int) (err error) {
		fields, err = db.open(ctx, r)
		return err
	})
	return fields, err
}

// open locks a relation's definition until the transaction ends, and returns its columns.
func (db *database) open(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	result, err := db.startEmpty(ctx, r)
	if err != nil {
		return nil, err
	}
	defer result.Close()
	db.local = map[string]bool{}
	for i, name := range result.Columns() {
		db.local[name] = db.zone != "" && result.TypeName(i) == "TIMESTAMP"
	}
	return describe(result), nil
}

// Partition returns one part, since connections cannot share a snapshot without a global lock.
func (db *database) Partition(ctx context.Context, r sqldb.Relation, _ int) ([]sqldb.Part, error) {
	steps, err := dbconn.CollectSubset[planStep](db.Conn.Query(ctx, "EXPLAIN FORMAT=TRADITIONAL "+r.Select("1"), r.Args...))
	if errorNumber(err) == errViewNoExplain {
		err = nil
	}
	var part sqldb.Part
	if len(steps) > 0 {
		part.Rows = dbconn.Integer(steps[0].Rows)
	}
	return []sqldb.Part{part}, err
}

func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (_ sqldb.Rows, err error) {
	// MariaDB ignores ORDER BY in a subquery, so run the user's query unchanged if possible.
	query := r.Query
	unchanged := r.Table == "" && r.Filter == ""
	ambiguous, err := db.repeatedHourCondition(ctx, r, fields)
	if err != nil {
		return nil, err
	}
	out := &rows{ctx: ctx, db: db, text: []byte{}, flagged: ambiguous != ""}
	list := []string{cmp.Or(ambiguous, "1")} // it must not be empty
	for _, f := range fields {
		expression := db.expression(f)
		if unchanged && expression != sqldb.MySQL.Quote(f.Name) {
			unchanged = false
			if orderBy.MatchString(query) {
				db.pending.add("column " + f.Name +
					" makes the query run as a subquery, whose ORDER BY the server may ignore; if the order matters, add LIMIT 18446744073709551615 after it")
			}
		}
		list = append(list, expression)
		out.indexes = append(out.indexes, f.Own.(column).index)
		out.kinds = append(out.kinds, f.Type.Kind)
	}
	if !unchanged {
		query = r.Select(list...)
		for i := range out.indexes {
			out.indexes[i] = i + 1
		}
	}
	out.result, err = db.Start(ctx, query, r.Args...)
	if err != nil {
		return nil, err
	}
	return sqldb.ReadAhead(ctx, out, db.Link()), nil
}

// orderBy matches a query that ends with an ORDER BY of plain columns, and so has no LIMIT.
var orderBy = regexp.MustCompile("(?i)\\border\\s+by(\\s*[\\w.`]+(\\s+(asc|desc))?\\s*(,|$))+$")

type rows struct {
	ctx     context.Context // of Read
	db      *database
	result  *sqldb.Result
	indexes []int // of the fields in the result
	kinds   []columnar.Kind
	text    []byte // never nil, which would be NULL
	flagged bool   // the result's first column is the condition of ambiguous

	complete bool // the result has ended and is closed
}

func (r *rows) Append(data []byte) ([]byte, error) {
	err := r.result.Next(r.result.Values)
	if err == io.EOF {
		return data, cmp.Or(r.finish(), io.EOF)
	}
	if err != nil {
		return data, dbconn.Classify(err)
	}
	if r.flagged && r.result.Values[0] == int64(1) {
		r.db.pending.add(repeatedHour)
	}
	for field, i := range r.indexes {
		data = r.appendCell(data, r.result.Values[i], r.kinds[field])
	}
	return data, nil
}

func (r *rows) appendCell(data []byte, value driver.Value, kind columnar.Kind) []byte {
	if text, _ := value.([]byte); text != nil || value == nil {
		return sqldb.AppendCell(data, text)
	}
	if r.db.packs {
		if packed, ok := appendPacked(data, value, kind); ok {
			return packed
		}
	}
	r.text = dbconn.AppendValue(r.text[:0], value)
	return sqldb.AppendCell(data, r.text)
}

// finish asks the server whether the result was complete.
func (r *rows) finish() error {
	r.result.Close()
	r.complete = true
	warnings, err := r.db.serverWarnings(r.ctx)
	r.db.pending.add(warnings...)
	return err
}

// Close keeps the snapshot for another read if the result is complete. Otherwise it disconnects,
// because closing only the result would first download the rest of it.
func (r *rows) Close() {
	if !r.complete {
		_ = r.db.Close()
	}
}

// Server error numbers.
const (
	errDatabaseDenied  = 1044
	errSyntax          = 1064
	errTableDenied     = 1142
	errColumnDenied    = 1143
	errNoSuchTable     = 1146
	errLockTimeout     = 1205
	errDeadlock        = 1213
	errPrivilegeNeeded = 1227
	errUnreadableLog   = 1236
	errUnknownTimeZone = 1298
	errViewNoExplain   = 1345
	errTableChanged    = 1412
	errConcurrentDDL   = 1684
	errQueryTimeout    = 3024
)

func errorNumber(err error) uint16 {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number
	}
	return 0
}

func isDenied(err error) bool {
	n := errorNumber(err)
	return n == errTableDenied || n == errColumnDenied
}
