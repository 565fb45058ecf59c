package sqlite

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"modernc.org/sqlite"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

const prefix = "sqlite://"

// Connector returns the source for sqlite://PATH. The path is literal, and relative unless it
// starts with a slash.
func Connector() source.Connector {
	return source.Connector{
		Name: "sqlite", Schemes: []string{"sqlite"}, Resolve: resolve, TypeNames: typeNames,
		Open: func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			path := plan.Expand(strings.TrimPrefix(p.Source.Path, prefix), func(name string) string { return p.Vars[name] })
			connect := func(context.Context) (driver.Conn, *dbconn.Link, error) {
				conn, err := open(path)
				return conn, nil, err
			}
			session := func() *database {
				return &database{Conn: &sqldb.Conn{Connect: connect}, plan: p}
			}

			if len(p.Source.Tables) > 0 {
				return sqldb.OpenTables(ctx, p, sqldb.SQLite, catalog{session()}, 1)
			}
			return sqldb.Open(ctx, p, sqldb.SQLite, session())
		},
	}
}

// resolve returns a SQLite URL with a clean, absolute path. A relative path starts from cwd.
func resolve(location, cwd string) (string, error) {
	_, path, _ := strings.Cut(location, ":")
	path = strings.TrimPrefix(path, "//")
	if path == "" || strings.Contains(path, "?") {
		return "", errors.New("invalid SQLite URL; use sqlite:///absolute/path.db or sqlite://relative/path.db, without parameters")
	}

	if !filepath.IsAbs(path) {
		path = filepath.Join(cwd, path)
	}
	return prefix + filepath.Clean(path), nil
}

// open opens a database file read-only. The connection waits up to 30 seconds for a writer's lock.
func open(path string) (driver.Conn, error) {
	// Check the file first, because SQLite does not say why it cannot open one.
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}

	u := url.URL{Scheme: "file", Path: path, RawQuery: "mode=ro&_pragma=busy_timeout(30000)"}
	return new(sqlite.Driver).Open(u.String())
}

// database implements sqldb.Database for one table, view or query.
type database struct {
	*sqldb.Conn
	plan     plan.Plan
	warnings []stage.Check // set by describe, and returned by Review
}

// Begin implements sqldb.Database. It starts the read transaction and returns the relation's
// columns.
func (db *database) Begin(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	if err := db.takeSnapshot(ctx); err != nil {
		return nil, err
	}

	// All invalid statements have the same error code, so a missing table needs a second look.
	fields, err := db.describe(ctx, r)
	if err != nil && r.Table != "" {
		if found, listErr := db.Query(ctx, "PRAGMA table_list("+r.Table+")"); listErr == nil && found.Empty() {
			err = cause.MissingTable.Mark(err)
		}
	}
	return fields, err
}

// takeSnapshot starts a transaction and reads from it, because SQLite takes the snapshot only at
// the first read.
func (db *database) takeSnapshot(ctx context.Context) error {
	return classify(db.Exec(ctx, "BEGIN", "SELECT 1 FROM sqlite_schema LIMIT 1"))
}

// describe returns a relation's columns, and records any warnings about their names. The fields
// have no type yet, since SQLite does not enforce types. Their Own value is the declared type.
func (db *database) describe(ctx context.Context, r sqldb.Relation) (fields []sqldb.Field, err error) {
	result, err := db.Start(ctx, r.Select("*")+" LIMIT 0", r.Args...)
	if err != nil {
		return nil, classify(err)
	}
	defer result.Close()

	for i, name := range result.Columns() {
		fields = append(fields, sqldb.Field{Name: name, Own: result.TypeName(i), Source: sourceType(result.TypeName(i)),
			As: func(want columnar.Column) sqldb.Field { return fieldFor(want, db.plan.Infer) }})
	}

	db.warnings = db.checkNames(r, result.Columns())
	return fields, nil
}

// classify marks the errors that a retry cannot fix.
func classify(err error) error {
	const badStatement, notADatabase = 1, 26 // SQLITE_ERROR and SQLITE_NOTADB
	if e, ok := errors.AsType[*sqlite.Error](err); ok && (e.Code() == badStatement || e.Code() == notADatabase) {
		return stage.Refuse(err)
	}
	return err
}

// Partition implements sqldb.Database. It always returns one part. The number of rows is estimated
// only for a whole table with row IDs, whose range is cheap to find.
func (db *database) Partition(ctx context.Context, r sqldb.Relation, _ int) ([]sqldb.Part, error) {
	var part sqldb.Part
	if r.Table != "" && r.Filter == "" {
		span := "(" + r.Select("max(_rowid_)") + ") - (" + r.Select("min(_rowid_)") + ") + 1"

		// The file's size bounds the estimate if the IDs are sparse. For a view, which has no IDs,
		// the query fails and the estimate stays 0.
		query := "SELECT min(" + span + ", page_count * page_size / 8) FROM pragma_page_count, pragma_page_size"
		if rows, err := db.Query(ctx, query); err == nil {
			part.Rows, _ = strconv.ParseInt(rows.Value(), 10, 64) // NULL if the table is empty
		}
	}

	return []sqldb.Part{part}, ctx.Err()
}

// Read implements sqldb.Database. It streams the given fields of a relation.
func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	var list []string
	for _, f := range fields {
		// Unary plus hides the declared type, from which the driver would convert dates.
		list = append(list, "+"+sqldb.SQLite.Quote(f.Name))
	}

	// A select list cannot be empty, so a read without fields selects a constant.
	result, err := db.Start(ctx, r.Select(cmp.Or(strings.Join(list, ", "), "1")), r.Args...)
	return &rows{Result: result, fields: len(fields)}, classify(err)
}

// rows implements sqldb.Rows for a running query.
type rows struct {
	*sqldb.Result
	fields int    // the number of requested fields, which may be 0
	cell   []byte // a buffer that is reused for each value
}

// Append implements sqldb.Rows. It appends the cells of the next row to data, or returns io.EOF
// after the last row.
func (r *rows) Append(data []byte) ([]byte, error) {
	if err := r.Next(r.Values); err != nil {
		return data, classify(err)
	}

	for _, v := range r.Values[:r.fields] {
		if v == nil {
			data = sqldb.AppendCell(data, nil)
		} else {
			r.cell = encode(r.cell, v)
			data = sqldb.AppendCell(data, r.cell)
		}
	}
	return data, nil
}

// Horizon implements sqldb.Database. It returns the current time: without a server or replica, a
// later snapshot contains every commit made before now.
func (db *database) Horizon(context.Context) (time.Time, error) { return time.Now(), nil }

// Cursor implements sqldb.Database. It describes how SQL compares a column that an incremental job
// uses as its cursor. Times are normalized, because their text may differ in separator, precision
// and offset.
func (db *database) Cursor(f sqldb.Field) sqldb.Cursor {
	name := sqldb.SQLite.Quote(f.Name)
	c := sqldb.Cursor{Invalid: "typeof(" + name + ") <> 'text' OR date(" + name + ") IS NULL", Precision: time.Second}

	switch f.Type.Kind {
	case columnar.Date:
		c.Expression = "date(" + name + ")"
	case columnar.Timestamp, columnar.TimestampTZ:
		c.Expression = "strftime('%Y-%m-%d %H:%M:%f000', " + name + ")"
	default:
		c.Expression = name
		c.Invalid = "typeof(" + name + ") <> 'integer'"
		c.FromUnix = "datetime(" + name + ", 'unixepoch')"
	}
	return c
}
