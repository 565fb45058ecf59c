//go:build integration

package changes_test

import "testing"

const (
	versionedCustomers = `CREATE TABLE users (id int PRIMARY KEY, version int, code int); CREATE TABLE orders (id int PRIMARY KEY, version int, user_id int);
		INSERT INTO users VALUES (1, 1, 1); INSERT INTO orders VALUES (1, 1, 1)`
	ownerKey = "ALTER TABLE orders ADD CONSTRAINT owner FOREIGN KEY (user_id) REFERENCES users "
)

func TestFollowDropsObsoleteForeignKeys(t *testing.T) {
	const newOrder = "; INSERT INTO orders VALUES (2, 2, 2)"
	for name, c := range map[string]struct {
		to, mode, referenced, migration, traffic string
		code                                     int // the mirror of a renamed table's former name is a finding
	}{
		"renamed parent": {onPostgres, mirroring, "(id)", "ALTER TABLE users RENAME TO people", "INSERT INTO people VALUES (2, 2, 2)" + newOrder, 4},
		"renamed column": {onMariaDB, replacing, "(code)", "ALTER TABLE users RENAME code TO number", "INSERT INTO users VALUES (2, 2, 2)" + newOrder, 0},
	} {
		t.Run(name, func(t *testing.T) {
			j := newCopier(t, onPostgres, c.to, c.mode, versionedCustomers)
			j.run().Exits(0, "")
			j.to.query("ALTER TABLE users ADD UNIQUE (code); " + ownerKey + c.referenced)
			j.from.query(c.migration)
			j.run().Exits(c.code, "").Says("DROP", "owner")
			j.from.query(c.traffic)
			j.run().Exits(c.code, "")
			j.assertRows()
		})
	}
}

func TestIndexedColumnsBecomeStringsInMySQL(t *testing.T) {
	for _, mode := range []string{replacing, mirroring} {
		t.Run(mode, func(t *testing.T) {
			j := newCopier(t, onPostgres, onMariaDB, mode, versionedCustomers)
			j.run().Exits(0, "")
			j.to.query("ALTER TABLE users ADD INDEX pair (version, code); " + ownerKey + "(id)")
			for _, migration := range []string{
				"ALTER TABLE users ALTER id TYPE varchar(20) USING 'u' || id, ALTER code TYPE text; ALTER TABLE orders ALTER user_id TYPE varchar(20) USING 'u' || user_id",
				"UPDATE users SET code = '007'; UPDATE orders SET version = 2",
				"ALTER TABLE users ALTER id TYPE uuid USING md5(id)::uuid; ALTER TABLE orders ALTER user_id TYPE uuid USING md5(user_id)::uuid",
			} {
				j.from.query(migration)
				j.run().Exits(0, "")
				j.assertRows()
				j.to.expect("SELECT constraint_name FROM information_schema.referential_constraints WHERE constraint_schema = database()", "owner")
			}
		})
	}
}

func TestIndexThatDoesNotSuitANewType(t *testing.T) {
	for _, c := range []struct{ kind, index, migration, remedy string }{
		{onPostgres, "CREATE INDEX i ON users (zip) WHERE zip > 0", "ALTER TABLE users ALTER zip TYPE text", "DROP INDEX i"},
		{onMariaDB, "CREATE INDEX i ON users (id, zip)", "ALTER TABLE users MODIFY zip text", "DROP INDEX i ON users"},
	} {
		t.Run(c.kind, func(t *testing.T) {
			j := newCopier(t, c.kind, c.kind, replacing, customers)
			j.run().Exits(0, "")
			j.to.query(c.index)
			j.from.query(c.migration)
			j.run().Exits(64, "").Says("drop it, run the job again", "zip")
			j.to.query(c.remedy)
			j.repeat().Exits(0, "")
			j.assertFollowed()
		})
	}
}

func TestStatementForARenamedKeyOfAReplacedTable(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, replacing, customers)
	j.run().Exits(0, "")
	j.from.query("ALTER TABLE users RENAME id TO uid")
	j.under("evolve")
	j.paste(j.run())
	j.repeat().Exits(0, "")
	j.assertRows()
}
