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
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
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
		ParseURL:  dbconn.MySQLSourceServer,
		Open:      openSource,
		TypeNames: typeNames,
		Capabilities: &plan.Capabilities{
			ChangeLog:           true,
			KeyRanges:           true,
			Definitions:         true,
			Yields:              true,
			SchemasAreDatabases: true,
			WideDecimals:        true,
		},
	}
}

// openSource returns the source for a plan: one relation or many tables, with or without change
// capture. An invalid URL is reported when the source first connects.
func openSource(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
	parsed, invalid := dbconn.ParseMySQLSource(p.Source.URL)
	parsed.MultiStatements = p.Source.Query == "" // the query is the only SQL of the user's that is sent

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
	return sqldb.Open(ctx, p, sqldb.MySQL, session())
}

// database implements sqldb.Database for one relation: a table, view or query. The tables of a job
// may share a connection.
type database struct {
	*sqldb.Conn
	locks   *snapshotLocks  // the connection's locks
	shown   []shownColumn   // the columns, if the relation is a table or view
	zone    string          // the session's time zone; "" is UTC
	local   map[string]bool // the columns in local time: TIMESTAMPs, if there is a zone
	wanted  sqldb.Wanted    // the columns that the job needs
	omitted []string        // the invisible columns that the job does not name
	pending pending         // warnings for the user
	innodb  *innodbTables   // shared by the tables of a catalog; otherwise nil

	// packs enables the binary cells of appendPacked. It is false in change capture, where the keys
	// of a copy are compared with the log's text.
	packs bool

	// postpones means that the job can leave a table that stays locked to a later run.
	postpones bool

	// keepsWarnings means that max_error_count is known to be positive.
	keepsWarnings bool
}

const (
	repeatableRead = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"
	startSnapshot  = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"
)

// Begin implements sqldb.Database. It takes a snapshot, and returns the relation's columns.
func (db *database) Begin(ctx context.Context, r sqldb.Relation) (fields []sqldb.Field, err error) {
	if err := db.configure(ctx); err != nil {
		return nil, err
	}

	begin := func() error { return db.Exec(ctx, repeatableRead, startSnapshot) }
	err = db.beginLocked(ctx, []sqldb.Relation{r}, begin, func() (_ sqldb.Relation, err error) {
		fields, err = db.open(ctx, r)
		return r, err
	})
	return fields, err
}

// Partition implements sqldb.Database. It always returns one part, with the server's estimate of its
// rows, since connections cannot share a snapshot without a global lock.
func (db *database) Partition(ctx context.Context, r sqldb.Relation, _ int) ([]sqldb.Part, error) {
	rows, err := plannedRows(db.explain(ctx, r))
	if errorNumber(err) == errViewNoExplain {
		err = nil
	}
	return []sqldb.Part{{Rows: rows}}, err
}

// Read implements sqldb.Database. It starts the query for the given fields in the snapshot.
func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (_ sqldb.Rows, err error) {
	// MariaDB ignores ORDER BY in a subquery, so run the user's query unchanged if possible.
	query := r.Query
	unchanged := r.Table == "" && r.Filter == ""

	ambiguous, err := db.repeatedHourCondition(ctx, r, fields)
	if err != nil {
		return nil, err
	}

	// Otherwise, the select list starts with an extra column, so that it is never empty. Where
	// needed, that column flags the rows with an ambiguous local time.
	out := &rows{ctx: ctx, db: db, text: []byte{}, flagged: ambiguous != ""}
	list := []string{cmp.Or(ambiguous, "1")}
	for _, f := range fields {
		expression := db.expression(f)
		if unchanged && expression != sqldb.MySQL.Quote(f.Name) {
			unchanged = false
			if orderBy.MatchString(query) {
				db.pending.add(message.Warnf("row_order", "%s", "column "+f.Name+
					" makes the query run as a subquery, whose ORDER BY the server may ignore; if the order matters, add LIMIT 18446744073709551615 after it"))
			}
		}
		list = append(list, expression)
		out.indexes = append(out.indexes, f.Own.(column).index)
		out.kinds = append(out.kinds, f.Type.Kind)
	}

	if !unchanged {
		query = r.Select(list...)
		for i := range out.indexes {
			out.indexes[i] = i + 1 // after the extra column
		}
	}

	out.query = query
	out.result, err = db.Start(ctx, query, r.Args...)
	if err != nil {
		return nil, err
	}
	return sqldb.ReadAhead(ctx, out, db.Link()), nil
}

// orderBy matches a query that ends with an ORDER BY of plain columns, and so has no LIMIT.
var orderBy = regexp.MustCompile("(?i)\\border\\s+by(\\s*[\\w.`]+(\\s+(asc|desc))?\\s*(,|$))+$")

// rows implements sqldb.Rows for a running query.
type rows struct {
	ctx     context.Context // the context of Read
	db      *database
	query   string
	result  *sqldb.Result
	indexes []int // each field's column in the result
	kinds   []columnar.Kind
	text    []byte // a buffer for one cell; never nil, which would be NULL
	flagged bool   // the result's first column is repeatedHourCondition

	complete bool // the result has ended and is closed
}

// Append implements sqldb.Rows. It appends the cells of the next row, and returns io.EOF only after
// the server has confirmed that the result is complete.
func (r *rows) Append(data []byte) ([]byte, error) {
	err := r.result.Next(r.result.Values)
	if err == io.EOF {
		return data, cmp.Or(r.finish(), io.EOF)
	}
	if err != nil {
		return data, dbconn.Classify(err)
	}

	if r.flagged && r.result.Values[0] == int64(1) {
		return data, sqldb.Refusef(repeatedHour)
	}
	for field, i := range r.indexes {
		data = r.appendCell(data, r.result.Values[i], r.kinds[field])
	}
	return data, nil
}

// appendCell appends one of the driver's values as a cell. Bytes and NULL stay as they are, common
// numbers are packed if that is enabled, and all other values become text.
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

// finish closes the result and collects the server's warnings. It fails if they show that the result
// was incomplete.
func (r *rows) finish() error {
	r.result.Close()
	r.complete = true
	warnings, err := r.db.serverWarnings(r.ctx, r.query)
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
	errShutdown        = 1053
	errSyntax          = 1064
	errTableDenied     = 1142
	errColumnDenied    = 1143
	errNoSuchTable     = 1146
	errPacketTooLarge  = 1153
	errLockTimeout     = 1205
	errDeadlock        = 1213
	errPrivilegeNeeded = 1227
	errUnreadableLog   = 1236
	errUnknownTimeZone = 1298
	errInterrupted     = 1317
	errViewNoExplain   = 1345
	errTableChanged    = 1412
	errConcurrentDDL   = 1684
	errKilled          = 1927
	errQueryTimeout    = 3024
)

// errorNumber returns the server's error number, or 0 if err is nil or does not come from the
// server.
func errorNumber(err error) uint16 {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number
	}
	return 0
}

// isDenied reports whether the user lacks a privilege on a table or column.
func isDenied(err error) bool {
	n := errorNumber(err)
	return n == errTableDenied || n == errColumnDenied
}
