//go:build integration

package changes_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestRequestsPerTable(t *testing.T) {
	checkRequestsPerTable(t, onPostgres, map[string]int{
		"first copy": 9, "idle": 0, "one table changed": 0, "one table migrated": 0, "every table changed": 2,
		"verify": 8, "doctor": 0, "status": 0, "status without state": 0, "idle cursor": 0, "verify records": 0, "gc": 0,
	})
}

func TestBinlogRequestsPerTable(t *testing.T) {
	checkRequestsPerTable(t, onMariaDB, map[string]int{
		"first copy": 12, "idle": 0, "one table changed": 0, "one table migrated": 0, "every table changed": 4,
		"status": 0, "status without state": 0, "idle cursor": 2, "verify": 8, "doctor": 0, "verify records": 0, "gc": 0,
	})
}

// checkRequestsPerTable compares a small database with a larger one. limits has the round trips that
// each further table may add to a step, at both servers together.
func checkRequestsPerTable(t *testing.T, kind string, limits map[string]int) {
	const few, many, idleLimit = 10, 70, 150
	small := countRequests(t, kind, few)
	large := countRequests(t, kind, many)

	// Heartbeats and new connections depend on timing, but stay below one request per table.
	const noise = (many - few) * 3 / 4
	for step, limit := range limits {
		t.Logf("%s: %d requests for %d tables, and %d for %d", step, small[step], few, large[step], many)
		if large[step] == 0 || large[step]-small[step] > limit*(many-few)+noise {
			t.Errorf("%s takes more than %d requests per table", step, limit)
		}
	}
	if large["idle"] > idleLimit {
		t.Errorf("an idle run takes more than %d requests", idleLimit)
	}
}

// countRequests returns the round trips of each step in the life of a job.
func countRequests(t *testing.T, kind string, tables int) map[string]int {
	j := newManyTables(t, kind, tables)
	source, destination := j.proxy("SOURCE"), j.proxy("COPY")
	file := j.Path("shop.yaml")
	counts := map[string]int{}
	count := func(step string, args ...string) harness.Result {
		before := source.Counts().RoundTrips + destination.Counts().RoundTrips
		r := j.Wait(j.Start("clinkctl", args...)).Exits(0, "")
		counts[step] = source.Counts().RoundTrips + destination.Counts().RoundTrips - before
		return r
	}

	count("first copy", "run", file)
	count("idle", "run", file).Prints("up to date")
	j.from.query("UPDATE t0 SET n = n + 1")
	count("one table changed", "run", file)
	j.from.query(forTables(tables, "UPDATE TABLE_NAME SET n = n + 1"))
	count("every table changed", "run", file)
	j.from.query("ALTER TABLE t0 DROP label; UPDATE t0 SET n = n + 1")
	count("one table migrated", "run", file)
	count("verify", "verify", file, "--source")
	count("verify records", "verify", file)
	count("gc", "gc", file, "--prune", "--yes")
	count("doctor", "doctor", file)
	count("status", "status", file)
	count("status without state", "status", file, "--check", "--max-age", "1h", "--state", t.TempDir())

	cursor := strings.Fields("run --name cursor --from env:SOURCE --from-tables t* --to env:COPY --table c_{table} --create-table " +
		"--mode upsert --incremental cursor --cursor id --lag 0s")
	count("first cursor", cursor...)
	count("idle cursor", cursor...).Prints("up to date")
	return counts
}

// newManyTables returns the mirror shop.yaml of the tables t0, t1 and so on, which have a row each.
func newManyTables(t *testing.T, kind string, tables int) *remoteJob {
	j := &remoteJob{Workspace: harness.NewWorkspace(t), from: newSide(t, kind), to: newSide(t, kind)}
	params := j.from.choose("", "?ssl-mode=DISABLED")
	j.Env["SOURCE"] = j.from.url + params
	j.Env["COPY"] = j.to.url + params
	j.WriteFile("shop.yaml", "mirror: true\nsource: {path: \"env:SOURCE\"}\nsinks: [{to: \"env:COPY\"}]\n")
	j.from.query(forTables(tables, "CREATE TABLE TABLE_NAME (id int PRIMARY KEY, n int, label varchar(9)); INSERT INTO TABLE_NAME VALUES (1, 1, 'a')"))
	return j
}

// call runs a command on the job file of newManyTables.
func (j *remoteJob) call(command string, flags ...string) harness.Result {
	return j.Wait(j.Start("clinkctl", append([]string{command, j.Path("shop.yaml")}, flags...)...))
}

// forTables repeats statements with each table of newManyTables in place of TABLE_NAME.
func forTables(tables int, statements string) string {
	var all []string
	for i := range tables {
		all = append(all, strings.ReplaceAll(statements, "TABLE_NAME", fmt.Sprint("t", i)))
	}
	return strings.Join(all, ";")
}

func TestMoreTablesThanOpenFiles(t *testing.T) {
	t.Parallel()
	const tables = 220
	j := newManyTables(t, onPostgres, tables)
	run := func() {
		j.Wait(j.Start("sh", "-c", `ulimit -n 200 && clinkctl run "$0"`, j.Path("shop.yaml"))).Exits(0, "")
	}

	run()
	j.from.query(forTables(tables, "INSERT INTO TABLE_NAME VALUES (2, 2, 'b')") + ";" + forTables(tables, "UPDATE TABLE_NAME SET n = n * 10"))
	run()

	rows := strings.ReplaceAll(forTables(tables, "TABLE TABLE_NAME"), ";", " UNION ALL ")
	j.to.expect("SELECT sum(n) FROM ("+rows+") t", fmt.Sprint(30*tables))
}

// The tables share their requests, so a fault at one must neither hide nor spread.
func TestCombinedRequestsKeepTablesApart(t *testing.T) {
	t.Parallel()
	const tables = 20
	j := newManyTables(t, onPostgres, tables)
	role := j.to.pg.name
	j.to.query(fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD 'test-secret'; GRANT ALL ON SCHEMA public TO %[1]s", role))
	j.Env["COPY"] = j.to.pg.url(role)
	j.run(asMirror).Exits(0, "")

	j.to.query(fmt.Sprintf(`TRUNCATE t3; DROP TABLE t5; ALTER TABLE t7 DROP label; REVOKE INSERT ON t11, t12, t17 FROM %s`, role))
	j.from.query(forTables(tables, "INSERT INTO TABLE_NAME VALUES (2, 2, 'b')"))
	j.run(asMirror).Exits(4, "").Says("permission denied")

	for i := range tables {
		want := []string{"1 a", "2 b"}
		if i == 11 || i == 12 || i == 17 {
			want = want[:1]
		}
		j.to.expect(fmt.Sprintf("SELECT id, label FROM t%d ORDER BY id", i), want...)
	}
}

func TestBinlogCombinedRequestsKeepTablesApart(t *testing.T) {
	t.Parallel()
	const tables = 5
	j := newManyTables(t, onMariaDB, tables)
	j.WriteFile("shop.yaml", "mirror: true\npostpone_after: 0s\nsource: {path: \"env:SOURCE\"}\nsinks: [{to: \"env:COPY\", mysql: {lock_timeout: 4s}}]\n")
	j.call("run").Exits(0, "")

	// The new user lacks all privileges on t1, t2 has a trigger, and t3 is locked.
	user := j.to.query("SELECT DATABASE()")[0]
	j.to.query(fmt.Sprintf("CREATE USER %s IDENTIFIED BY 'test-secret'; GRANT CREATE, TRIGGER ON %[1]s.* TO %[1]s", user))
	for _, table := range []string{"clinkctl_metadata", "t0", "t2", "t3", "t4"} {
		j.to.query("GRANT ALL ON " + table + " TO " + user)
	}
	j.Env["COPY"] = strings.Replace(j.to.url, "//clink:", "//"+user+":", 1)
	j.to.query("CREATE TRIGGER bump BEFORE INSERT ON t2 FOR EACH ROW SET NEW.n = 9")
	analyst := j.to.session()
	analyst.run("LOCK TABLES t3 WRITE")

	j.from.query(forTables(tables, "UPDATE TABLE_NAME SET n = 2"))
	r := j.call("run").Exits(4, "")
	j.to.expect("SELECT t0.n, t1.n, t2.n, t4.n FROM t0, t1, t2, t4", "2 1 1 2")
	analyst.run("UNLOCK TABLES")
	if check := j.call("status", "--check", "--state", t.TempDir()).Prints("postponed"); check.Code != 4 {
		t.Errorf("status without the state exits %d", check.Code)
	}
	j.call("doctor").Prints("GRANT SELECT")

	for _, match := range regexp.MustCompile(`have an administrator run: ([^;]+);`).FindAllStringSubmatch(r.Err, -1) {
		j.to.query(match[1])
	}
	j.call("run").Exits(0, "")
	j.to.expect("SELECT t1.n, t2.n, t3.n FROM t1, t2, t3", "2 2 2")
}
