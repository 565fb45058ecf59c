//go:build integration && unix

package changes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// shop runs a command of the job from SOURCE to COPY.
func (j *job) shop(command, flags string) harness.Result {
	return j.Call(production.Wiring(), strings.Fields(command+" --name shop --from env:SOURCE --to env:COPY "+flags)...)
}

// eachMirror runs a test with a new job for each kind of destination that the build has.
func eachMirror(t *testing.T, newJob func(*testing.T) *job, test func(j *job, kind, template string)) {
	t.Parallel()
	templates := map[string]string{"postgres": "{schema}.{table}", "mysql": "{table}"}
	if b, err := production.Wiring().Backend("iceberg+sqlite://catalog.db"); err == nil && features.CanMirror(b) {
		templates["iceberg"] = "{schema}.{table}"
	}
	for kind, template := range templates {
		t.Run(kind, func(t *testing.T) {
			j := newJob(t)
			switch kind {
			case "postgres":
				j.mirror = newDatabase(t, os.Getenv("CLINKCTL_TEST_POSTGRES"))
				j.Env["COPY"] = j.mirror.url("clink")
			case "mysql":
				j.createMySQL()
				j.Env["COPY"] = j.Env["MYSQL"]
			default:
				j.Env["COPY"] = "iceberg+sqlite://" + j.Path("lake/catalog.db")
			}
			test(j, kind, template)
		})
	}
}

// switchFlags alternates between --mirror and the flags that it stands for. change updates one row.
func (j *job) switchFlags(spelled string, change func()) {
	spelled += " --incremental changes --mode upsert --create-table --on-schema-change follow"
	j.shop("plan", "--mirror --json").Exits(0, "").Prints(`"on_table_error"`, `"yield_after"`)
	j.shop("doctor", "--mirror").Exits(0, "")
	j.shop("run", "--mirror").Exits(0, "").Prints("exported 3 rows")
	for _, flags := range []string{spelled, "--mirror"} {
		change()
		if r := j.shop("run", flags).Exits(0, "").Prints("exported 1 row"); strings.Contains(r.Err, "copying") {
			j.T.Errorf("%s has copied a table: %s", flags, r.Err)
		}
	}
	j.shop("verify", "--mirror --source").Exits(0, "")
	j.shop("position", "--mirror").Exits(0, "").Prints("log position")
}

// refusesOwnDatabase checks a mirror into its source, at an address that only the server can tell is the same.
func (j *job) refusesOwnDatabase() {
	j.Env["COPY"] = strings.Replace(j.Env["SOURCE"], "127.0.0.1", "localhost", 1)
	j.shop("run", "--mirror --resync *").Exits(64, "").Says("the source's own database")
}

func TestMirrorFlag(t *testing.T) {
	const schemas = `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2);
		CREATE SCHEMA "Sales"; CREATE TABLE "Sales".u (id int PRIMARY KEY); INSERT INTO "Sales".u VALUES (1)`
	eachMirror(t, func(t *testing.T) *job { return newJob(t, schemas) }, func(j *job, kind, template string) {
		j.switchFlags("--from-tables *.* --table "+template, func() { j.source.exec("UPDATE t SET n = n + 1 WHERE id = 1") })
		if altered := j.source.value("SELECT relname FROM pg_class WHERE relreplident = 'f'"); altered != "" {
			j.T.Errorf("the job has altered %s", altered)
		}
		switch kind {
		case "postgres":
			j.mirror.exec(`DELETE FROM "Sales".u`)
			j.shell(j.suggestion(j.shop("verify", "--mirror --source"), 4)).Exits(0, "")
			j.shop("verify", "--mirror --source").Exits(0, "")
			j.shop("position", "--mirror --drop-slot --yes").Exits(0, "")
			j.refusesOwnDatabase()
		case "mysql":
			j.source.exec(`CREATE TABLE "Sales".t (id int PRIMARY KEY, n int); INSERT INTO "Sales".t VALUES (9, 9)`)
			r := j.shop("run", "--mirror").Says("same destination", "{schema}")
			var rows int
			must(j.T, j.mysql.QueryRow("SELECT count(*) FROM t WHERE id < 9").Scan(&rows))
			if r.Code != 4 || rows != 2 {
				j.T.Errorf("after a collision, exit %d and %d rows: %s", r.Code, rows, r.Err)
			}
		}
	})
}

func TestBinlogMirrorFlag(t *testing.T) {
	const tables = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)"
	eachMirror(t, func(t *testing.T) *job { return newBinlogJob(t, tables) }, func(j *job, kind, template string) {
		j.switchFlags("--from-tables * --table "+template, func() { j.change("UPDATE t SET n = n + 1 WHERE id = 1") })
		switch kind {
		case "postgres":
			j.mirror.exec("SELECT FROM " + j.schemaName() + ".t")
		case "mysql":
			j.refusesOwnDatabase()
		}
	})
}

func TestUnreadyServerGetsOneMessage(t *testing.T) {
	t.Parallel()
	s := newServer(t, "max_replication_slots = 0", "max_wal_senders = 1")
	j := newJobOn(t, s.host, "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); CREATE ROLE etl LOGIN")
	j.Env["SOURCE"] = j.source.url("etl")
	j.Env["COPY"] = newDatabase(t, s.host).url("clink")
	j.source.exec("ALTER SYSTEM SET wal_level = replica")
	s.sh(stop, start)
	lacks := []string{"wal_level = logical", "max_replication_slots", "max_wal_senders", "ALTER ROLE etl REPLICATION", "GRANT CREATE ON DATABASE",
		"public.t, public.u, which it does not own", "GRANT SELECT ON public.u"}
	j.shop("run", "--mirror").Exits(64, "").Says(lacks...)
	j.shop("doctor", "--mirror").Prints(lacks...)

	// Then a table that the role does not own no longer stops the other.
	j.source.exec("ALTER SYSTEM RESET wal_level", "ALTER SYSTEM SET max_replication_slots = 2", "ALTER SYSTEM SET max_wal_senders = 10",
		"ALTER ROLE etl REPLICATION; GRANT CREATE ON DATABASE "+j.source.name+" TO etl; ALTER TABLE t OWNER TO etl; GRANT SELECT ON u TO etl")
	s.sh(stop, start)
	j.shop("run", "--mirror").Exits(4, "").Says("postponed: public.u", "ADD TABLE ONLY public.u")
}

func TestBinlogDoctorChecksTheSchemaOfCommitRecords(t *testing.T) {
	j := newBinlogJob(t, twoTables, toMirror)
	role := j.source.name
	j.mirror.exec("CREATE ROLE "+role+" LOGIN PASSWORD 'test-secret'", "CREATE SCHEMA "+j.schemaName()+" AUTHORIZATION "+role)
	j.Env["COPY"] = j.mirror.url(role)
	j.mirror.exec(regexp.MustCompile("GRANT CREATE ON SCHEMA public TO " + role).FindString(j.shop("doctor", "--mirror").Prints("SCHEMA public").Out))
	j.shop("doctor", "--mirror").Exits(0, "")
	j.shop("run", "--mirror").Exits(0, "")
}

func TestBinlogUnreadyUserGetsOneMessage(t *testing.T) {
	j := newBinlogJob(t, twoTables, toMirror)
	user := j.source.name
	j.change("CREATE USER " + user + " IDENTIFIED BY 'test-secret'; GRANT INSERT ON * TO " + user)
	j.Env["SOURCE"] = strings.Replace(j.binlog.url, "clink:", user+":", 1)
	j.Env["COPY"] = j.Env["MIRROR"]
	j.shop("run", "--mirror").Exits(64, "").Says("GRANT REPLICATION SLAVE", "table t: permission denied", "table u: permission denied")
}
