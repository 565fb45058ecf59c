//go:build integration

package changes_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

const causesSchema = "CREATE TABLE t (id int PRIMARY KEY)"

// causeFixture describes a server whose database has causesSchema.
type causeFixture struct {
	url, database string
	user          string // may connect to the database, but not use its tables
	closed        string // a database to which that user may not connect
	logFlags      []string
	codes         map[string]string // by failure
}

func TestStoredCauses(t *testing.T) {
	j := newJob(t, causesSchema)
	user, closed := j.source.name+"_user", newDatabase(t, j.source.host).name
	j.source.exec("CREATE ROLE "+user+" LOGIN PASSWORD 'test-secret'", "REVOKE CONNECT ON DATABASE "+closed+" FROM PUBLIC")
	t.Cleanup(func() { j.source.exec("DROP ROLE " + user) })
	checkCauses(t, causeFixture{url: j.Env["SOURCE"], database: j.source.name, user: user, closed: closed, logFlags: []string{"--create-slot"},
		codes: map[string]string{"password": "SQLSTATE 28P01", "database": "SQLSTATE 3D000", "table": "SQLSTATE 42P01",
			"table privilege": "SQLSTATE 42501", "database privilege": "SQLSTATE 42501"}})
}

func TestBinlogStoredCauses(t *testing.T) {
	j := newBinlogJob(t, causesSchema)
	user := j.source.name + "_user"
	j.change("CREATE USER " + user + " IDENTIFIED BY 'test-secret'; GRANT REFERENCES ON t TO " + user)
	t.Cleanup(func() { j.change("DROP USER " + user) })
	checkCauses(t, causeFixture{url: j.Env["SOURCE"], database: j.schemaName(), user: user, closed: "mysql",
		codes: map[string]string{"password": "error 1045, SQLSTATE 28000", "database": "error 1049, SQLSTATE 42000", "table": "error 1146, SQLSTATE 42S02",
			"table privilege": "error 1142, SQLSTATE 42000", "database privilege": "error 1044, SQLSTATE 42000"}})
}

// checkCauses makes a source, a log source and a destination fail, and reads the cause with status.
func checkCauses(t *testing.T, s causeFixture) {
	all := []string{"source", "log", "destination"}
	withoutLog := []string{"source", "destination"} // a log's tables are listed from the catalog, without a server error
	asUser := strings.NewReplacer("clink:", s.user+":").Replace
	inDatabase := func(name string) string { return strings.Replace(s.url, "/"+s.database, "/"+name, 1) }
	failures := []struct {
		name, url, table, cause string
		roles                   []string
	}{
		{"password", strings.Replace(s.url, "test-secret", "wrong", 1), "t", "authentication failed", all},
		{"database", inDatabase("absent"), "t", "the database or schema does not exist", all},
		{"table", s.url, "absent", "a table or topic does not exist", withoutLog},
		{"table privilege", asUser(s.url), "t", "a privilege is missing", withoutLog},
		{"database privilege", asUser(inDatabase(s.closed)), "t", "a privilege is missing", all},
	}
	for _, f := range failures {
		for _, role := range f.roles {
			t.Run(f.name+"/"+role, func(t *testing.T) {
				w := harness.NewWorkspace(t)
				w.Env["DB"] = f.url
				w.WriteFile("in.csv", "id\n1\n")
				args := []string{"--from", "env:DB", "--from-table", f.table, "--to", w.Path("out") + "/", "--format", "ndjson"}
				where, want := "source", f.cause+" ("+s.codes[f.name]+")"
				switch role {
				case "log":
					args = slices.Concat(args, []string{"--incremental", "changes"}, s.logFlags)
				case "destination":
					args = []string{"--from", w.Path("in.csv"), "--to", "env:DB", "--table", f.table, "--mode", "upsert", "--primary-key", "id"}
					where = role
					if f.name == "table" { // the catalog shows that, so the server reports no error
						want = f.cause
						args = append(args, "--create-table=false")
					}
				}
				w.Call(production.Wiring(), append([]string{"run", "--name", "job"}, args...)...).Exits(64, "")
				w.Call(production.Wiring(), "status", "--check", "job").Prints(where, want)
			})
		}
	}
}
