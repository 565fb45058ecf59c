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
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// catalog implements sqldb.Catalog: it reads many tables, called members, from one snapshot.
//
// Its first connection, the leader, holds the snapshot and one lock on every table. All other work
// of the leader happens after the savepoint "locked". Rolling back to that savepoint releases the
// locks that queries have since taken on indexes, and keeps the locks on the tables.
type catalog struct {
	*database
	selector *sqldb.Selector
	listed   map[tablename.Name]*relation // the tables that the job exports
	pool     *pool

	// captures means that the job reads the change log, in which a unique index can stand for a
	// primary key.
	captures bool

	fields  []sqldb.Field          // the columns of all tables, one table after another
	natives []columnar.Native      // the server's types of fields; nil until a table asks for them
	origins map[string]tableOrigin // the catalog entries of fields, by OID; nil until a table asks for them
}

const (
	// toSavepoint returns the leader to its state just after it locked the tables.
	toSavepoint = "ROLLBACK TO locked"
	// describedPerRequest is the number of tables that are described in one round trip. Describing
	// takes no lock that the leader does not have.
	describedPerRequest = 5000
)

// newCatalog returns a catalog that reads with at most readers connections. It does not connect.
func newCatalog(url string, readers int) *catalog {
	db := &database{url: url, idle: make(chan *pgconn.PgConn, 1)}
	return &catalog{database: db, pool: newPool(db, readers)}
}

// relist returns the tables that the job's patterns select now, and stores them in c.listed.
func (c *catalog) relist(ctx context.Context) ([]*relation, error) {
	tables, err := c.exported(ctx, c.selector)
	c.listed = map[tablename.Name]*relation{}
	for _, r := range tables {
		c.listed[r.Name] = r
	}
	return tables, err
}

// Attach implements sqldb.Catalog. It gives a member a database of its own that uses the leader's
// connection, and narrows the member's relation to the rows that it exports.
func (c *catalog) Attach(m *sqldb.Member) {
	m.DB = &database{url: c.url, cfg: c.cfg, leader: c.leader, locks: c.locks, security: rowSecurityFor(m.Plan)}
	m.Relation = c.listed[m.Table.Name].scope()
}

// Share implements sqldb.Catalog. It locks the members, takes one snapshot and sets their fields.
func (c *catalog) Share(ctx context.Context, members []*sqldb.Member) error {
	return c.share(ctx, members, nil)
}

// share locks the members, takes one snapshot and sets the members' fields. unread, which may be
// nil, marks the members whose rows will not be read. They are locked last and after a savepoint,
// so that releaseUnread can unlock them early.
func (c *catalog) share(ctx context.Context, members []*sqldb.Member, unread map[*sqldb.Member]bool) (err error) {
	defer func() { c.locks.noteFailure(err) }()

	// An earlier snapshot may have listed the tables again.
	if err := c.checkListed(members); err != nil {
		return err
	}

	lockMembers := func() error {
		read := slices.DeleteFunc(slices.Clone(members), func(m *sqldb.Member) bool { return unread[m] })
		if err := c.lockAll(ctx, read); err != nil {
			return err
		}

		// Export the snapshot for the other readers before the first savepoint, because a
		// subtransaction cannot export it.
		if c.pool.size > 1 {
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

	// Partitions may have come and gone since the tables were listed.
	if _, err := c.relist(ctx); err != nil {
		return err
	}
	if err := c.checkListed(members); err != nil {
		return err
	}
	for _, m := range members {
		r := c.listed[m.Table.Name]
		m.Relation, m.Granted = r.scope(), r.granted
	}

	return c.inspectAll(ctx, members)
}

// checkListed fails if the latest listing no longer has one of the members as a table of its own.
func (c *catalog) checkListed(members []*sqldb.Member) error {
	for _, m := range members {
		if r := c.listed[m.Table.Name]; r == nil || !r.separable() {
			return fmt.Errorf("table %s was replaced or attached to another after the tables were listed; run the job again", m.Table.Ref)
		}
	}
	return nil
}

// releaseUnread unlocks the members that were passed to share as unread. The rollback also removes
// the savepoint "locked", which is therefore set again.
func (c *catalog) releaseUnread(ctx context.Context) error {
	return dbconn.Exec(ctx, c.leader, "ROLLBACK TO unread; SAVEPOINT locked")
}

// lockAll locks the members' tables on the leader. Where possible it uses LOCK TABLE, which unlike
// a query does not take the snapshot yet. It locks the other tables with an empty query.
func (c *catalog) lockAll(ctx context.Context, members []*sqldb.Member) error {
	var lockable, others []*sqldb.Member
	var locks, queries []string
	for _, m := range members {
		if r := c.listed[m.Table.Name]; r.lockable {
			lockable = append(lockable, m)
			locks = append(locks, "LOCK TABLE "+r.quoted()+" IN ACCESS SHARE MODE NOWAIT")
		} else {
			others = append(others, m)
			queries = append(queries, "SELECT FROM "+r.quoted()+" LIMIT 0")
		}
	}

	script := strings.Join(slices.Concat(locks, queries), "; ")
	locked, err := dbconn.ReadUntilError(c.leader.Exec(ctx, script))
	if dbconn.Permanent(err) && len(locked) < len(members) {
		failed := slices.Concat(lockable, others)[len(locked)]
		return tablename.Wrap(failed.Table.Ref, withHint(err))
	}
	return withHint(err)
}

// exclusivelyLocked finds one of the tables $1 that another session has locked against readers, or is about to.
const exclusivelyLocked = `SELECT relation FROM pg_catalog.pg_locks WHERE mode = 'AccessExclusiveLock' AND relation = ANY ($1::oid[])
	AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database()) LIMIT 1`

// awaitOne waits until one of the members that other sessions have locked exclusively is free. It
// is called between two attempts to take the snapshot, and holds no lock while it waits. It cannot
// wait for a partition or a view alone, so it returns at once if only such a relation is in use.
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

	// Wait by locking the table in a separate transaction. A job that may postpone the table, that
	// is, leave it out of this run, waits at most tableset.LockLimit.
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

	// Other errors of the wait can be ignored: if they persist, the next attempt reports them.
	return nil
}

// inspectAll gives each member its fields and a *table to read from. Like database.inspect, it
// accounts for the encoding, row-level security and the money format, but it describes all tables
// together.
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
		attached := m.DB.(*database)
		t := &table{database: new(*attached), attached: attached, catalog: c, relation: c.listed[m.Table.Name], firstField: first}
		m.DB = t
		m.Fields = c.fields[first:][:len(columns[i])]
		first += len(columns[i])

		if err := c.checkEncoding(m.Fields); err != nil {
			return tablename.Wrap(m.Table.Ref, err)
		}
		if err := t.checkPolicy(ctx); err != nil {
			return tablename.Wrap(m.Table.Ref, err)
		}

		t.sharer = c // only now, because a shared query would undo the locks that checkPolicy looks at
		t.settings = t.security.setting()
		if localized && slices.ContainsFunc(columns[i], isMoney) {
			t.settings += plainMoney
		}
	}
	return nil
}

// describeAll returns the columns of each member, in order. It pipelines the requests to save round
// trips.
func (c *catalog) describeAll(ctx context.Context, members []*sqldb.Member) (columns [][]pgconn.FieldDescription, _ error) {
	for batch := range slices.Chunk(members, describedPerRequest) {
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

// Close disconnects the leader and the other readers, and stops watching the snapshot's locks.
func (c *catalog) Close() error {
	c.pool.close()
	c.locks.close()
	return nil
}
