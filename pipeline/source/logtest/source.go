package logtest

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// URL is the source of a job that reads the database.
const URL = "logtest://db"

const (
	schemaName = "main" // which no table's name needs
	dialect    = sqldb.Postgres
)

// client is the connections of one process.
type client struct {
	db        *Database
	intercept Interceptor
}

// Connector returns the source for URL. intercept may be nil. The connector stands in for PostgreSQL's,
// and has its name and therefore its capabilities.
func (db *Database) Connector(intercept Interceptor) source.Connector {
	c := &client{db, intercept}
	resolve := func(string, string) (string, error) { return URL, nil }
	return source.Connector{Name: "postgres", Schemes: []string{"logtest"}, Resolve: resolve, Open: c.open}
}

func (c *client) open(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
	s := &session{client: c}
	if p.Source.Query != "" {
		return nil, sqldb.Refusef("logtest runs no queries")
	}
	if !p.CapturesChanges() && p.ManyTables() {
		return sqldb.OpenTables(ctx, p, dialect, s, 1)
	}
	if !p.CapturesChanges() {
		return sqldb.Open(ctx, p, dialect, s)
	}
	newLog := func() changes.Log { return &changeLog{client: c, ctx: ctx, options: *p.Incremental.Changes} }
	logged := changerows.Connector{Dialect: dialect, NewLog: newLog}
	if p.ManyTables() {
		return logged.OpenTables(ctx, p, s, 1)
	}
	return logged.Open(ctx, p, s)
}

// call sends a request, unless its context has ended.
func (c *client) call(ctx context.Context, call Call, send func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if c.intercept == nil {
		return send()
	}
	return c.intercept(call, send)
}

// session is a connection, which all tables of a run share.
type session struct {
	*client
	snapshot history
}

var _ interface {
	sqldb.Database
	sqldb.Catalog
	sqldb.NativeTyper
	sqldb.OriginFinder
} = (*session)(nil)

func (s *session) takeSnapshot(ctx context.Context, call string) error {
	return s.call(ctx, Call{Name: call}, func() error {
		s.snapshot = s.db.history()
		return nil
	})
}

func denied(name string) error {
	return sqldb.Refusef("the role may not read the table %s; grant it SELECT", name)
}

// table returns a table of the snapshot.
func (s *session) table(r sqldb.Relation) (*table, error) {
	_, name := r.Name()
	t := s.snapshot.tables()[name]
	if t == nil {
		return nil, cause.MissingTable.Mark(sqldb.Refusef("there is no table %s", name))
	}
	if s.db.fault(name) == Unreadable {
		return nil, denied(name)
	}
	if s.db.fault(name) == Locked {
		return nil, tableset.ErrLocked
	}
	return t, nil
}

func (t *table) fields() (fields []sqldb.Field) {
	for _, c := range t.Columns {
		fields = append(fields, sqldb.Field{Name: c.Name, Type: c.Type, Decode: sqldb.DecodeText(c.Type)})
	}
	return fields
}

func (s *session) List(ctx context.Context, selector *sqldb.Selector) (l tableset.Listing, _ error) {
	if err := s.takeSnapshot(ctx, "list"); err != nil {
		return l, err
	}
	for name, t := range s.snapshot.tables() {
		entry := sqldb.Entry{Name: tablename.Name{Schema: schemaName, Table: name}, Visible: true}
		if !selector.Choose(entry).Selected() {
			continue
		}
		listed := tableset.Table{Name: entry.Name, Ref: sqldb.Ref(name), ID: strconv.Itoa(t.id), PrimaryKey: t.Key, Columns: t.names()}
		listed.Bytes = int64(t.size) * PageBytes
		if s.db.ListsNumbers {
			listed.Numbers = t.numbers
		}
		for _, c := range t.Columns {
			if c.Required {
				listed.NotNull = append(listed.NotNull, c.Name)
			}
		}
		if s.db.fault(name) == Unreadable {
			listed.Unreadable = denied(name)
		}
		l.Tables = append(l.Tables, listed)
	}
	return l, nil
}

// Attach gives each table its own snapshots until Share.
func (s *session) Attach(m *sqldb.Member) { m.DB = &session{client: s.client} }

func (s *session) Share(ctx context.Context, members []*sqldb.Member) error {
	if err := s.takeSnapshot(ctx, "snapshot"); err != nil {
		return err
	}
	for _, m := range members {
		t, err := s.table(m.Relation)
		if err != nil {
			return tablename.Wrap(m.Table.Ref, err)
		}
		m.DB = s
		m.Fields = t.fields()
		m.Granted = true
	}
	return nil
}

func (s *session) Begin(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	if err := s.takeSnapshot(ctx, "snapshot"); err != nil {
		return nil, err
	}
	t, err := s.table(r)
	if err != nil {
		return nil, err
	}
	return t.fields(), nil
}

func (s *session) End(context.Context) error { return nil }

func (s *session) Close() error { return nil }

func (s *session) Horizon(context.Context) (time.Time, error) { return time.Now(), nil }

func (s *session) Partition(context.Context, sqldb.Relation, int) ([]sqldb.Part, error) {
	return []sqldb.Part{{}}, nil
}

func (s *session) NativeTypes(_ context.Context, _ sqldb.Relation, fields []sqldb.Field) ([]columnar.Native, error) {
	return make([]columnar.Native, len(fields)), nil
}

func (s *session) Origins(_ context.Context, r sqldb.Relation, fields []sqldb.Field) ([]origin.Table, error) {
	t, err := s.table(r)
	if err != nil {
		return nil, err
	}
	found := origin.Table{ID: strconv.Itoa(t.id), Storage: strconv.Itoa(t.storage)}
	for _, f := range fields {
		found.Columns = append(found.Columns, origin.Column{Name: f.Name, Number: t.numbers[f.Name], Version: strconv.Itoa(t.versions[f.Name])})
	}
	return []origin.Table{found}, nil
}

func (s *session) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	_, name := r.Name()
	result := &rows{fields: fields}
	err := s.call(ctx, Call{Name: "scan", Table: name}, func() (err error) {
		if s.db.fault(name) == FailsScan {
			return sqldb.Refusef("a page of the table %s is damaged", name)
		}
		result.left, err = s.selectRows(r)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("scan %s: %w", name, err)
	}
	return result, nil
}

type rows struct {
	fields []sqldb.Field
	left   []Row
}

func (r *rows) Append(data []byte) ([]byte, error) {
	if len(r.left) == 0 {
		return data, io.EOF
	}
	for _, f := range r.fields {
		data = sqldb.AppendCell(data, cellOf(r.left[0], f.Name))
	}
	r.left = r.left[1:]
	return data, nil
}

func (r *rows) Close() {}

// cellOf returns a value's text, or nil for NULL.
func cellOf(row Row, column string) []byte {
	if value, present := row[column]; present {
		return append([]byte{}, value...)
	}
	return nil
}
