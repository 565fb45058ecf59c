package sqlite

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

// metadataTable has the records of all tables. Its column target says which one they belong to.
const metadataTable = "clinkctl_metadata"

// store implements sqlsink.Store: it is one table, and its metadata records.
type store struct {
	settings
	db     *database
	role   sqlsink.Role
	to     string
	table  string // unquoted
	name   string // quoted
	target string // of its metadata records
	close  func() error
}

// connect returns the store of a place, which the caller must close. It does no I/O.
func (shared *databases) connect(at stage.Place) (*store, error) {
	s := &store{settings: defaults, role: sqlsink.RoleOf(at), to: at.To}
	if err := options.Read(backendName, placeOptions, options.Join(at.Reach, at.Shape), &s.settings); err != nil {
		return nil, stage.Refuse(err)
	}

	location, table := upsert.CutTable(at.To)
	s.settings.Table, s.table = table, bareName(table)
	s.name, s.target = quote(s.table), fold(s.table)
	if s.role == sqlsink.SetRoot {
		s.target = sqlsink.RootTarget(s.target)
	}

	s.db = shared.acquire(strings.TrimPrefix(location, prefix))
	s.close = sync.OnceValue(func() error { return shared.release(s.db) })
	return s, nil
}

func (s *store) Close() error                { return s.close() }
func (s *store) Warnings() []message.Message { return nil }
func (s *store) ExplainBusy(err error) error { return err }

func (s *store) Info() sqlsink.Info {
	return sqlsink.Info{Settings: s.Settings, Role: s.role, Server: "SQLite", To: s.to, Name: s.name, Catalog: fold(s.name)}
}

// read calls f in a transaction, unless the database does not exist. During a joint load it uses that load's
// transaction, which may have locked out all other connections.
func (s *store) read(ctx context.Context, f func(*session) error) error {
	if x := jointSession(ctx); x != nil && x.db == s.db {
		return f(x)
	}
	if s.db.isMissing() {
		return nil
	}

	x, err := s.db.begin(ctx, s.lockTimeout, "", beginRead)
	if err != nil {
		return err
	}
	defer x.Rollback()
	return f(x)
}

// write calls f in a transaction, and commits if it succeeds. setup runs before the transaction.
func (s *store) write(ctx context.Context, setup string, f func(*session) error) error {
	x, err := s.db.begin(ctx, s.lockTimeout, setup, beginWrite)
	if err != nil {
		return err
	}
	defer x.Rollback()

	if err = f(x); err == nil {
		err = x.commit(ctx)
	}
	if errors.Is(err, stage.ErrRejected) {
		return stage.Refuse(errors.New(strings.TrimPrefix(err.Error(), stage.ErrRejected.Error()+": ")))
	}
	return err
}

// readTable is session.texts for a table that may not exist.
func (s *store) readTable(ctx context.Context, table, query string, args ...any) (rows [][]string, err error) {
	err = s.read(ctx, func(x *session) error {
		found, err := x.texts(ctx, "SELECT 1 FROM pragma_table_list(?)", table)
		if len(found) > 0 {
			rows, err = x.texts(ctx, query, args...)
		}
		return err
	})
	return rows, err
}

// setUp creates the file and its metadata table, unless the run is bound to fail for lack of its table.
func (s *store) setUp(ctx context.Context) error {
	id, err := s.Get(ctx, stage.IDNote)
	if id != nil || err != nil {
		return err
	}
	if !s.CreateTable && s.role != sqlsink.SetRoot {
		if absent, err := s.Absent(ctx); absent || err != nil {
			return cmp.Or(err, s.missing())
		}
	}

	if err := s.db.create(); err != nil {
		return err
	}
	return s.write(ctx, "", func(x *session) error {
		_, err := x.exec(ctx, "CREATE TABLE IF NOT EXISTS "+metadataTable+" (target TEXT NOT NULL, name TEXT NOT NULL, data BLOB NOT NULL, PRIMARY KEY (target, name))")
		return err
	})
}

func (s *store) missing() error { return upsert.MissingTable(s.name) }

func (s *store) Get(ctx context.Context, name string) ([]byte, error) {
	rows, err := s.readTable(ctx, metadataTable, "SELECT data FROM "+metadataTable+" WHERE target = ? AND name = ?", s.target, name)
	if len(rows) == 0 {
		return nil, err
	}
	return []byte(rows[0][0]), err
}

func (s *store) List(ctx context.Context, prefix string) (names []string, err error) {
	rows, err := s.readTable(ctx, metadataTable, "SELECT name FROM "+metadataTable+" WHERE target = ? AND name >= ? AND name < ?", s.target, prefix, prefix+"\x7f")
	for _, row := range rows {
		names = append(names, row[0])
	}
	return names, err
}

func (s *store) Swap(ctx context.Context, swap upsert.Swap) error {
	return s.write(ctx, "", func(x *session) error { return s.swapIn(ctx, x, swap) })
}

func (s *store) swapIn(ctx context.Context, x *session, swap upsert.Swap) error {
	statement := "INSERT OR IGNORE INTO " + metadataTable + " (data, target, name) VALUES (?, ?, ?)"
	args := []any{swap.New, s.target, swap.Name}
	if swap.Old != nil {
		statement = "UPDATE " + metadataTable + " SET data = ? WHERE target = ? AND name = ? AND data = ?"
		args = append(args, swap.Old)
	}

	changed, err := x.exec(ctx, statement, args...)
	if err == nil && changed == 0 {
		return upsert.ErrConflict
	}
	return err
}

func (s *store) NoteSizes(ctx context.Context) (map[string]int64, error) {
	rows, err := s.readTable(ctx, metadataTable, "SELECT name, length(data) FROM "+metadataTable+" WHERE target = ?", s.target)
	sizes := map[string]int64{}
	for _, row := range rows {
		sizes[row[0]], _ = strconv.ParseInt(row[1], 10, 64)
	}
	return sizes, err
}

func (s *store) PruneNotes(ctx context.Context, names []string) error {
	return s.write(ctx, "", func(x *session) (err error) {
		for i := 0; i < len(names) && err == nil; i++ {
			_, err = x.exec(ctx, "DELETE FROM "+metadataTable+" WHERE target = ? AND name = ?", s.target, names[i])
		}
		return err
	})
}

func (s *store) QueryInt(ctx context.Context, query string, args ...any) (int64, error) {
	rows, err := s.readTable(ctx, s.table, query, args...)
	if len(rows) == 0 {
		return 0, err
	}
	return strconv.ParseInt(rows[0][0], 10, 64)
}

func (s *store) Absent(ctx context.Context) (bool, error) {
	found, err := s.QueryInt(ctx, "SELECT 1")
	return found == 0, err
}

func (s *store) HasRows(ctx context.Context) (bool, error) {
	found, err := s.QueryInt(ctx, "SELECT 1 FROM "+s.name+" LIMIT 1")
	return found == 1, err
}

// Count implements upsert.Counter.
func (s *store) Count(ctx context.Context) (int64, error) {
	return s.QueryInt(ctx, "SELECT count(*) FROM "+s.name)
}

func (s *store) Replaced(ctx context.Context) (sqlsink.Selection, error) {
	d, err := s.describe(ctx)
	if err != nil {
		return sqlsink.Selection{}, err
	}
	return s.selection(d)
}

// selection translates replace_where. Times are compared by value, because a table may spell them in several ways.
func (s *store) selection(d definition) (sqlsink.Selection, error) {
	conditions, err := scope.Parse(s.ReplaceWhere)
	selected := sqlsink.Selection{Condition: "true"}
	for _, condition := range conditions {
		matched, err := s.match(d, []columnar.Column{{Name: condition.Column}})
		if err != nil {
			return selected, err
		}

		c, test := *matched[0], "%s = ? COLLATE BINARY"
		switch {
		case condition.Day:
			c, test = column{name: c.name, kind: columnar.Date}, "date(%s) = ?"
		case c.kind == columnar.Timestamp || c.kind == columnar.TimestampTZ:
			test = "unixepoch(%s, 'subsec') = unixepoch(?, 'subsec')"
		}

		value, err := c.canonical([]byte{}, []byte(condition.Value), columnar.String)
		if err != nil {
			return selected, stage.Refuse(advice.Errorf("%s: column %q of %s cannot equal %q; correct the value", advice.Key("replace_where"), c.name, s.name, condition.Value))
		}
		selected.Condition += " AND " + strings.Replace(test, "%s", quote(c.name), 1)
		selected.Args = append(selected.Args, c.argument(value))
	}
	return selected, stage.Refuse(err)
}
