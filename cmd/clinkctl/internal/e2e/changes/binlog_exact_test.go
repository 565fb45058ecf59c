//go:build integration && unix

package changes_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// While one session first opens a family of tables, MySQL 8 lets another delete a parent without its children.
func TestBinlogCascadesAfterARestart(t *testing.T) {
	t.Parallel()
	s := newMySQLServer(t)
	j := newBinlogJobOn(t, s.host, `CREATE TABLE shops (id int PRIMARY KEY); CREATE TABLE z (id int PRIMARY KEY);
		CREATE TABLE orders (id binary(2) PRIMARY KEY, shop int, FOREIGN KEY (shop) REFERENCES shops (id));
		CREATE TABLE signs (id int PRIMARY KEY, shop int, FOREIGN KEY (shop) REFERENCES shops (id));
		CREATE TABLE items (id int PRIMARY KEY, o binary(2), FOREIGN KEY (o) REFERENCES orders (id) ON DELETE CASCADE);
		INSERT INTO shops VALUES (1); INSERT INTO orders VALUES (x'ff01', 1), (x'ff02', 1); INSERT INTO items VALUES (1, x'ff01'), (2, x'ff02')`, toMirror)
	j.writeAll(following)
	j.sync()

	// A cascade that the source confirms needs no copy.
	s.restart()
	j.moveTo(s)
	j.night("DELETE FROM orders WHERE id = x'ff02'")
	if isMariaDB() || j.unlessLogged("items") == nil {
		return
	}

	j.change("SET GLOBAL innodb_fast_shutdown = 0; SHUTDOWN") // after a crash, recovery would open the tables
	_ = s.process.Wait()
	s.restart()
	j.moveTo(s)

	blocker := j.session()
	blocker.query("BEGIN; SELECT * FROM z")
	var blocked sync.WaitGroup
	for i, statement := range []string{"RENAME TABLE signs TO t, t TO signs, z TO u, u TO z", "SELECT * FROM shops"} {
		session := j.session()
		blocked.Go(func() { _, _ = session.mysql.Exec(statement) }) // the second may fail
		harness.Eventually(t, func() (bool, string) {
			waiting := j.binlog.query("SELECT id FROM information_schema.processlist WHERE state LIKE 'Waiting for table%'")
			return len(waiting) > i, statement + " is not waiting"
		})
	}
	j.change("DELETE FROM orders WHERE id = x'ff01'")
	blocker.query("COMMIT")
	blocked.Wait()

	j.binlog.expect("SELECT id FROM items", "1")
	j.run().Exits(0, "").Says("may have skipped that action")
	j.compareSnapshots()
}

// A replica logs no cascades for a primary that logs none, whatever it does for its own statements.
func TestBinlogCascadesOnAReplica(t *testing.T) {
	t.Parallel()
	primary, replica := newPeer(t, 1, "--loose-innodb-native-foreign-keys=ON"), newPeer(t, 2)
	j := newBinlogJobOn(t, primary.host, chainTables+chainRows, toMirror)
	application := j.binlog
	replica.catchUp(primary)
	j.moveTo(replica)
	j.sync()

	application.query("DELETE FROM a WHERE id = 1")
	replica.catchUp(primary)
	j.night("DELETE FROM a WHERE id = 2")

	t.Run("one connection reaches the other server", func(t *testing.T) {
		for odd := range int64(4) {
			var connections atomic.Int64
			router := tcpproxy.StartRouter(t, "127.0.0.1:0", func() string {
				if connections.Add(1) == odd+1 {
					return primary.host
				}
				return replica.host
			})

			w, mirror := harness.NewWorkspace(t), newSide(t, onPostgres)
			source := strings.Replace(j.binlog.url, replica.host, router.Addr, 1)
			w.Call(production.Wiring(), "run", "--from", source, "--to", mirror.url, "--table", "{table}", "--mirror").Exits(0, "")
			mirror.expect("SELECT id FROM a", "3")
		}
	})
}

func TestBinlogCascadesFromAnExcludedParent(t *testing.T) {
	j := newBinlogJob(t, "CREATE TABLE skip_a (id int PRIMARY KEY)"+forServer("", " WITH SYSTEM VERSIONING")+`;
		CREATE TABLE b (id int PRIMARY KEY, a int, FOREIGN KEY (a) REFERENCES skip_a (id) ON DELETE CASCADE);
		INSERT INTO skip_a VALUES (1), (2); INSERT INTO b VALUES (1, 1), (2, 2)`, toMirror)
	j.sync()
	j.night("DELETE FROM skip_a WHERE id = 1", strings.Fields(forServer("", "b"))...)
}

// Each statement has several keys, because a server may compare a list in another way than one value.
func TestBinlogKeyTypes(t *testing.T) {
	keys := map[string]string{ // the nth key of each type
		"tinyint": "n", "bigint unsigned": "18446744073709551600 + n", "bit(9)": "n", "year": "2000 + n",
		"decimal(20, 2)": "9007199254740992 + n / 100", "decimal(50, 2)": "n / 10", "float": "n / 10", "double": "n / 10",
		"char(3)": "n", "varchar(3)": "concat('é', n)", "binary(2)": "char(240 + n)", "varbinary(2)": "char(240 + n)",
		"enum('a', 'b', 'c', 'd', 'e', 'f')": "n", "set('a', 'b', 'c')": "n",
		"date": "'2026-01-01' + INTERVAL n DAY", "time": "maketime(n, 0, 0)", "time(3)": "maketime(n, 0, 0.5)", "time(6)": "maketime(n, 0, 0)",
		"datetime": "'2026-01-01' + INTERVAL n HOUR", "datetime(3)": "'2026-01-01 00:00:00.5' + INTERVAL n HOUR",
		"timestamp": "'2026-01-01' + INTERVAL n HOUR",
	}

	var create, change string
	for i, declared := range slices.Sorted(maps.Keys(keys)) {
		create += fmt.Sprintf(`CREATE TABLE t%d (id %s PRIMARY KEY, n int);
			INSERT INTO t%[1]d SELECT %[3]s, n FROM (SELECT 1 AS n UNION SELECT 2 UNION SELECT 3 UNION SELECT 4) numbers;`, i, declared, keys[declared])
		change += fmt.Sprintf("DELETE FROM t%d WHERE n < 3; UPDATE t%[1]d SET n = n + 2, id = %s;", i, keys[declared])
	}

	j := newBinlogJob(t, create, toMirror, toMySQL)
	j.run().Exits(0, "")
	j.change(change)
	j.run().Exits(0, "")

	for i := range len(keys) {
		for _, mirror := range []side{{t: t, kind: onPostgres, pg: j.mirror}, {t: t, mysql: j.mysql}} {
			mirror.expect(fmt.Sprintf("SELECT n FROM t%d ORDER BY n", i), "5", "6")
		}
	}
	assertSettled(t, j.verify().Exits(0, ""))
}

func TestBinlogJobMovesToAnotherDatabase(t *testing.T) {
	j := newBinlogJob(t, twoTables, toMirror)
	other := newBinlogJobOn(t, j.source.host, twoTables+"; UPDATE t SET note = 'other'")
	j.sync()

	j.binlog = other.binlog
	j.Env["SOURCE"] = other.binlog.url
	j.night("INSERT INTO u VALUES (2, 2)", "t", "u")
}
