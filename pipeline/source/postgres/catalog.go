package postgres

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// catalog implements sqldb.Catalog. Its leader holds the snapshot and one lock on every table. All
// its other work happens after a savepoint, to which it returns to release the locks on indexes.
type catalog struct {
	*database
	selector          *sqldb.Selector
	listed            map[tablename.Name]*relation
	pool              *pool
	captures          bool // the job reads the log, in which a unique index can stand for a primary key
	queriesUntilReset int  // that the leader may still run before it returns to the savepoint

	fields  []sqldb.Field     // of all tables
	natives []columnar.Native // of those fields, once a table has asked
	origins []origin.Table    // likewise
}

const (
	toSavepoint = "ROLLBACK TO locked"
	// batchTables is the number of tables that are described in one round trip.
	batchTables = 200
)

func newCatalog(url string, readers int) *catalog {
	db := &database{url: url, idle: make(chan *pgconn.PgConn, 1)}
	return &catalog{database: db, pool: newPool(db, readers)}
}

// relist applies the job's patterns to the catalog.
func (c *catalog) relist(ctx context.Context) ([]*relation, error) {
	tables, err := c.exported(ctx, c.selector)
	c.listed = map[tablename.Name]*relation{}
	for _, r := range tables {
		c.listed[r.Name] = r
	}
	return tables, err
}

func (c *catalog) Attach(m *sqldb.Member) {
	m.DB = &database{url: c.url, cfg: c.cfg, leader: c.leader, locks: c.locks, security: rowSecurityFor(m.Plan)}
	m.Relation = c.listed[m.Table.Name].scope()
}

func (c *catalog) Share(ctx context.Context, members []*sqldb.Member) error {
	return c.share(ctx, members, nil)
}

// share is Share, except that releaseUnread can end the locks on some of the members.
func (c *catalog) share(ctx context.Context, members []*sqldb.Member, unread map[*sqldb.Member]bool) (err error) {
	defer func() { c.locks.noteFailure(err) }()
	lockMembers := func() error {
		read := slices.DeleteFunc(slices.Clone(members), func(m *sqldb.Member) bool { return unread[m] })
		if err := c.lockAll(ctx, read); err != nil {
			return err
		}
		if c.pool.size > 1 { // a subtransaction cannot do that
			if err := c.exportSnapshot(ctx); err != nil {
				return err
			}
		}
		if unread == nil {
			return nil
		}
		if err := dbconn.Exec(ctx, c.leader, "SAVEPOINT unread"); err != nil {
			return err
		}
		return c.lockAll(ctx, members)
	}
	err = c.takeSnapshot(ctx, lockMembers, func() error { return c.awaitOne(ctx, members) })
	if code := errorCode(err); code == undefinedTable || code == undefinedSchema {
		return sqldb.Vanished(err)
	}
	if err != nil {
		return err
	}
	if err := dbconn.Exec(ctx, c.leader, "SAVEPOINT locked"+noJIT); err != nil {
		return err
	}
	if _, err := c.relist(ctx); err != nil { // partitions may have come and gone
		return err
	}
	for _, m := range members {
		r := c.listed[m.Table.Name]
		if r == nil || !r.separable() {
			return fmt.Errorf("table %s was replaced or attached to another after the tables were listed; run the job again", m.Table.Ref)
		}
		m.Relation, m.Granted = r.scope(), r.granted
	}
	return c.inspectAll(ctx, members)
}

func (c *catalog) releaseUnread(ctx context.Context) error {
	return dbconn.Exec(ctx, c.leader, "ROLLBACK TO unread; SAVEPOINT locked")
}

// lockAll uses LOCK TABLE where it can, which unlike a query does not take the snapshot yet.
func (c *catalog) lockAll(ctx context.Context, members []*sqldb.Member) error {
	var lockable, statements []string
	for _, m := range members {
		if r := c.listed[m.Table.Name]; r.lockable {
			lockable = append(lockable, r.quoted())
		} else {
			statements = append(statements, "SELECT FROM "+r.quoted()+" LIMIT 0")
		}
	}
	if len(lockable) > 0 {
		statements = slices.Insert(statements, 0, "LOCK TABLE "+strings.Join(lockable, ", ")+" IN ACCESS SHARE MODE NOWAIT")
	}
	return withHint(dbconn.Exec(ctx, c.leader, strings.Join(statements, "; ")))
}

// exclusivelyLocked finds one of the tables $1 that another session has locked against readers, or is about to.
const exclusivelyLocked = `SELECT relation FROM pg_catalog.pg_locks WHERE mode = 'AccessExclusiveLock' AND relation = ANY ($1::oid[])
	AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database()) LIMIT 1`

// awaitOne waits for one of the tables that are in use, and holds no lock meanwhile. It cannot wait for a
// partition or a view alone.
func (c *catalog) awaitOne(ctx context.Context, members []*sqldb.Member) error {
	byOID := map[string]*sqldb.Member{}
	for _, m := range members {
		if r := c.listed[m.Table.Name]; r.lockable {
			byOID[r.oid] = m
		}
	}
	busy, err := c.Query(ctx, exclusivelyLocked, arrayOf(slices.Collect(maps.Keys(byOID))))
	if err != nil || busy.Empty() {
		return err
	}
	m := byOID[busy.Value()]
	begin := "BEGIN" + dbconn.LocalLimits(c.leader)
	if m.Plan.PostponeTables {
		begin += fmt.Sprintf(`; SELECT set_config(name, least(nullif(setting::int, 0), %d)::text, true)
			FROM pg_catalog.pg_settings WHERE name = 'lock_timeout'`, tableset.LockLimit.Milliseconds())
	}
	waitErr := dbconn.Exec(ctx, c.leader, begin+"; LOCK TABLE ONLY "+c.listed[m.Table.Name].quoted()+" IN ACCESS SHARE MODE")
	if err := c.End(ctx); err != nil {
		return err
	}
	if m.Plan.PostponeTables && errorCode(waitErr) == lockNotAvailable {
		return tablename.Wrap(m.Table.Ref, tableset.ErrLocked)
	}
	return nil // the next attempt has any other error that lasts
}

// inspectAll does for each table what inspect does for one.
func (c *catalog) inspectAll(ctx context.Context, members []*sqldb.Member) error {
	localized, err := c.localizesMoney(ctx)
	if err != nil {
		return err
	}
	columns, err := c.describeAll(ctx, members)
	if err != nil {
		return err
	}
	if c.fields, err = c.fieldsOf(ctx, slices.Concat(columns...)); err != nil {
		return err
	}
	first := 0
	for i, m := range members {
		t := &table{database: m.DB.(*database), catalog: c, relation: c.listed[m.Table.Name], firstField: first}
		m.DB = t
		m.Fields = c.fields[first:][:len(columns[i])]
		first += len(columns[i])
		if err := c.checkEncoding(m.Fields); err != nil {
			return tablename.Wrap(m.Table.Ref, err)
		}
		if err := t.checkPolicy(ctx); err != nil {
			return tablename.Wrap(m.Table.Ref, err)
		}
		t.settings = t.security.setting()
		if localized && slices.ContainsFunc(columns[i], isMoney) {
			t.settings += plainMoney
		}
	}
	return nil
}

// describeAll returns the columns of each table.
func (c *catalog) describeAll(ctx context.Context, members []*sqldb.Member) (columns [][]pgconn.FieldDescription, _ error) {
	for batch := range slices.Chunk(members, batchTables) {
		pipeline := c.leader.StartPipeline(ctx)
		for _, m := range batch {
			pipeline.SendPrepare("", m.Relation.Select("*"), nil)
		}
		err := pipeline.Sync()
		for i := 0; err == nil && i < len(batch); i++ {
			var result any
			result, err = pipeline.GetResults()
			if statement, ok := result.(*pgconn.StatementDescription); ok && err == nil {
				columns = append(columns, statement.Fields)
			} else if err == nil {
				err = fmt.Errorf("the server did not describe table %s", batch[i].Table.Ref)
			}
		}
		if err = cmp.Or(err, pipeline.Close()); err != nil {
			return nil, dbconn.Classify(err)
		}
	}
	return columns, nil
}

// resetLeaderIfDue precedes a query on the leader. From time to time, and after an error, it returns to the savepoint.
func (c *catalog) resetLeaderIfDue(ctx context.Context) error {
	const interval = 32
	c.queriesUntilReset--
	if c.queriesUntilReset >= 0 && c.leader.TxStatus() != txFailed {
		return nil
	}
	c.queriesUntilReset = interval
	return dbconn.Exec(ctx, c.leader, toSavepoint)
}

func (c *catalog) Close() error {
	c.pool.close()
	c.locks.close()
	return nil
}
