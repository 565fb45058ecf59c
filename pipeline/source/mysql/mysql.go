// Package mysql reads a MySQL or MariaDB table, view or query from one snapshot.
package mysql

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"slices"
	"strconv"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

// Connector returns the source for mysql:// and mariadb:// URLs.
func Connector() source.Connector {
	return source.Connector{
		Name: "mysql", Schemes: []string{"mysql", "mariadb"},
		Resolve: func(url, _ string) (string, error) { return dbconn.RedactMySQL(url) },
		ParseURL: func(url string) (stage.Server, error) {
			server, err := dbconn.MySQLServer(url)
			return stage.Server(server), err
		},
		Open: func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			connect := func(ctx context.Context) (driver.Conn, error) {
				connector, err := dbconn.MySQL(p.Source.URL)
				if err != nil {
					return nil, err
				}
				return connector.Connect(ctx)
			}
			return sqldb.Open(ctx, p, sqldb.MySQL, &database{sqldb.Conn{Connect: connect}})
		},
	}
}

type database struct{ sqldb.Conn }

func (db *database) Begin(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	err := db.Exec(ctx,
		// A server-wide select limit would silently truncate the result, and a slow sink can
		// exceed the default write timeout.
		"SET SESSION sql_select_limit = 18446744073709551615, net_write_timeout = 86400",
		"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ",
		"START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY")
	if err != nil {
		return nil, err
	}
	result, err := db.Start(ctx, r.Select("*")+" LIMIT 0", r.Args...)
	if err != nil {
		return nil, err
	}
	defer result.Close()
	return describe(result), nil
}

// Partition returns one part, since connections cannot share a snapshot without a global lock.
func (db *database) Partition(ctx context.Context, r sqldb.Relation, _ int) ([]sqldb.Part, error) {
	names, steps, err := db.Table(ctx, "EXPLAIN FORMAT=TRADITIONAL "+r.Select("*"), r.Args...)
	if errorNumber(err) == errViewNoExplain {
		err = nil
	}
	var part sqldb.Part
	if i := slices.Index(names, "rows"); i >= 0 && len(steps) > 0 {
		part.Rows, _ = strconv.ParseInt(steps[0][i], 10, 64) // NULL means no estimate
	}
	return []sqldb.Part{part}, err
}

func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (_ sqldb.Rows, err error) {
	// MariaDB ignores ORDER BY in a subquery, so run the user's query unchanged if possible.
	query, unchanged := r.Query, r.Table == "" && r.Filter == ""
	out, list := &rows{db: db, text: []byte{}}, []string{"1"} // the list must not be empty
	for _, f := range fields {
		c, expression := f.Own.(column), sqldb.MySQL.Quote(f.Name)
		if c.bits {
			expression, unchanged = "CAST("+expression+" AS UNSIGNED)", false
		}
		out.indexes, list = append(out.indexes, c.index), append(list, expression)
	}
	if !unchanged {
		query = r.Select(list...)
		for i := range out.indexes {
			out.indexes[i] = i + 1
		}
	}
	out.result, err = db.Start(ctx, query, r.Args...)
	return out, err
}

type rows struct {
	db      *database
	result  *sqldb.Result
	indexes []int  // of the fields in the result
	text    []byte // never nil, which would be NULL

	complete bool // the result has ended and is closed
}

func (r *rows) Append(data []byte) ([]byte, error) {
	if err := r.result.Next(r.result.Values); errors.Is(err, mysql.ErrInvalidConn) {
		return data, errors.New("the connection to the server was lost")
	} else if err != nil {
		if r.complete = err == io.EOF; r.complete {
			r.result.Close()
		}
		return data, err
	}
	for _, i := range r.indexes {
		if v := r.result.Values[i]; v == nil {
			data = sqldb.AppendCell(data, nil)
		} else {
			r.text = sqldb.AppendValue(r.text[:0], v)
			data = sqldb.AppendCell(data, r.text)
		}
	}
	return data, nil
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
	errSyntax          = 1064
	errPrivilegeNeeded = 1227
	errViewNoExplain   = 1345
)

func errorNumber(err error) uint16 {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number
	}
	return 0
}
