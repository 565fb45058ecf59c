//go:build integration

package upserts

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// nightly is a job that loads one text after another into a table, and loses its state in between.
type nightly struct {
	*fixture
	mode   []string
	query  func(columns string) string // returns lines of fields separated by |
	nights int
}

func (n *nightly) load(code int, text string, flags ...string) harness.Result {
	n.T.Helper()
	n.loseState()
	name := "in.csv"
	if strings.HasPrefix(text, "{") {
		name = "in.ndjson"
	}
	n.WriteFile(name, text)
	n.nights++
	command := []string{"run", "--name=job", "--from", n.Path(name), "--to", n.url(n.address), fmt.Sprint("--key=", n.nights)}
	return n.exits(code, slices.Concat(command, n.flags, n.mode, flags)...)
}

func (n *nightly) assertRows(columns string, want ...string) {
	n.T.Helper()
	got := strings.Split(n.query(columns), "\n")
	slices.Sort(got)
	assertEqual(n.T, strings.Join(want, "\n"), strings.Join(got, "\n"))
}

// follow runs a refused load again with the flags that its error suggests, in a new table if it says so.
func (n *nightly) follow(refusal harness.Result, text string, flags ...string) (newTable bool) {
	n.T.Helper()
	_, advice, _ := strings.Cut(refusal.Says("add: ").Err, "add: ")
	advice, _, _ = strings.Cut(advice, "\n")
	if newTable = strings.Contains(refusal.Err, "a new table"); newTable {
		n.flags[1] += "2"
	}
	n.load(0, text, append(flags, strings.Fields(advice)...)...)
	return newTable
}

// inferredSuite tests the tables that a job creates from inferred types.
func inferredSuite(t *testing.T, open func(*testing.T) *nightly) {
	t.Parallel()
	run := func(name string, test func(*testing.T, *nightly)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, open(t))
		})
	}
	run("Spellings", func(t *testing.T, n *nightly) {
		const header = "id,it's,price,paid,day,at\n"
		row := []string{"1", "2", "1.5", "true", "2026-03-04", "2026-03-04 01:02:03"}
		n.load(0, header+strings.Join(row, ",")+"\n")
		for i, code := range []string{"01", "+442079460958", "01.5", "1", "03/04/2026", "03/04/2026 01:02:03"} {
			other := slices.Replace(slices.Clone(row), i, i+1, code)
			n.load(65, header+strings.Join(other, ",")+"\n").Says(code)
		}
		n.load(65, `{"id":"01"}`).Says("--type id:string")
		n.load(0, header+"4.0,,2,false,4 Mar 2026,2026-03-05\n")
		n.load(0, header+"007,,,,,\n", "--type=id:int64")
		n.assertRows("id", "1", "4", "7")
	})
	for name, flags := range map[string][]string{"AfterSample": {"--sample-rows=1"}, "Select": {"--select=id, n, n + 1 AS m"}} {
		run(name, func(t *testing.T, n *nightly) {
			n.load(0, "id,n\n123,1\n", flags...)
			const codes = "id,n\n5,2\n0123,9\n"
			refusal := n.load(65, codes, flags...).Says("column id")
			n.load(64, codes, append(flags, "--type=id:string", keepTypes)...).Says("column id")
			n.assertRows("id, n", "123|1")
			if n.follow(refusal, codes, flags...) {
				n.load(0, "id,n\n123,1\n", flags...)
			}
			n.load(0, "id,n\n007,3\n", flags...)
			n.assertRows("id, n", "007|3", "0123|9", "123|1", "5|2")
		})
	}
	run("Reject", func(t *testing.T, n *nightly) {
		reject := []string{"--on-bad-row=reject", "--rejects-to", n.Path("rejects")}
		n.load(0, "id,zip\n1,10001\n")
		n.load(0, "id,zip\n2,02134\n3,4.0\n", reject...)
		n.assertRows("id, zip", "1|10001", "3|4")
		rejects, _ := filepath.Glob(n.Path("rejects/*.ndjson"))
		assertEqual(t, 1, len(rejects))
		n.load(64, "id,zip\n"+strings.Repeat("2,02134\n", 11), reject...).Says("--type zip:string")
		refusal := n.load(64, "id,zip\n2,02134\n", "--columns=id:int64,zip:string", keepTypes)
		n.follow(refusal, "id,zip\n2,02134\n", "--columns=id:int64,zip:string")
		assertEqual(t, true, strings.Contains(n.query("id, zip"), "2|02134"))
	})
	run("Declared", func(t *testing.T, n *nightly) {
		n.load(0, "id,n\n1,1\n", "--type=n:int64")
		n.load(65, "id,n\n2,007\n3,4.0\n").Says("leading zeros", "--type n:int64")
		n.load(0, "id,n\n2,007\n3,4.0\n4,008\n", "--type=n:int64")
		n.assertRows("id, n", "1|1", "2|7", "3|4", "4|8")
	})
}

var upsertByID = []string{"--mode=upsert", "--primary-key=id"}

func sqlNightly(t *testing.T, s sqlServer, mode []string) *nightly {
	return &nightly{fixture: newFixture(t, s.target), mode: mode, query: func(columns string) string { return s.sql("SELECT " + columns + " FROM t") }}
}

func inferredSQLSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	for name, mode := range map[string][]string{"Append": nil, "Upsert": upsertByID} {
		t.Run(name, func(t *testing.T) {
			inferredSuite(t, func(t *testing.T) *nightly { return sqlNightly(t, server(t), mode) })
		})
	}
	t.Run("AddedAndWidened", func(t *testing.T) {
		n := sqlNightly(t, server(t), nil)
		n.exec("CREATE TABLE @ (id int)")
		n.load(65, "id,n\n1,1\n2,02\n", add, "--sample-rows=1").Says("increase --sample-rows", "restored the table")
		n.load(0, "id,n\n6,1\n", add)
		n.load(0, "id,n,m\n007,1.5,1\n", evolve, "--select=CAST(id AS INT) AS id, n, m")
		n.load(65, "id,n\n8,02\n").Says("--type n:string")
		n.load(65, "id,m\n8,02\n").Says("--type m:string")
		n.load(0, "id,n\n008,2\n", "--type=id:int32")
		n.assertRows("id", "6", "7", "8")
	})
	t.Run("Unmarked", func(t *testing.T) {
		n := sqlNightly(t, server(t), nil)
		n.load(0, "id\n1\n", "--select=coalesce(id, '0') AS id")
		n.load(65, "id\n02\n", "--type=id:string", evolve).Says("leading zeros", "--type id:int64")
		n.load(0, "id\n04\n", "--type=id:string", "--select=CAST(coalesce(id, '0') AS BIGINT) AS id")
		n.assertRows("id", "1", "4")
	})
	t.Run("Times", func(t *testing.T) {
		n := sqlNightly(t, server(t), nil)
		n.load(0, "id,d,l,z\n-1,1969-12-31,1969-12-31 23:59:59.5,2026-03-04 01:00:00+01\n")
		n.load(0, "id,d,l,z\n2,4 Mar 2026,2026-03-05,2026-03-03 23:00:00-01\n")
		n.assertRows("id, d, CAST(l AS char(19)), CAST(z AS char(19))",
			"-1|1969-12-31|1969-12-31 23:59:59|2026-03-04 00:00:00", "2|2026-03-04|2026-03-05 00:00:00|2026-03-04 00:00:00")
	})
	t.Run("NoValues", func(t *testing.T) {
		n := sqlNightly(t, server(t), []string{"--mode=replace", "--on-empty=write"})
		n.load(0, "id,n\n1,1\n")
		n.load(65, "id,n\n2,\n3,03\n", "--select=id, n", "--sample-rows=1").Says("--type n:string")
		n.load(0, "")
		n.assertRows("count(*)", "0")
	})
	t.Run("DecimalKey", func(t *testing.T) {
		n := sqlNightly(t, server(t), upsertByID)
		n.load(0, "id\n\"1,5\"\n")
		n.load(64, "id\n01.5\n", evolve, "--type=id:string").Says("a new table") // 1.5 would become the key 1.5000
	})
	t.Run("NestedAsWritten", func(t *testing.T) {
		nestedAsWritten(sqlNightly(t, server(t), []string{"--mode=upsert", "--primary-key=id"}))
	})
}

func TestPostgresInferredTypes(t *testing.T) { inferredSQLSuite(t, postgres) }

func TestMySQLInferredTypes(t *testing.T) { inferredSQLSuite(t, mysql) }

func TestCassandraInferredTypes(t *testing.T) {
	inferredSuite(t, func(t *testing.T) *nightly {
		c := newCassandraTable(t)
		n := &nightly{fixture: newFixture(t, c.target()), mode: upsertByID}
		n.query = func(columns string) string {
			rows, err := c.session.Query("SELECT " + columns + " FROM " + n.flags[1]).Iter().SliceMap()
			assertEqual(t, nil, err)
			var lines []string
			for _, row := range rows {
				var fields []string
				for name := range strings.SplitSeq(columns, ", ") {
					fields = append(fields, fmt.Sprint(row[name]))
				}
				lines = append(lines, strings.Join(fields, "|"))
			}
			return strings.Join(lines, "\n")
		}
		return n
	})
}

func TestPostgresInferredTypesWithoutOwnership(t *testing.T) {
	t.Parallel()
	s := postgres(t)
	n := sqlNightly(t, s, nil)
	n.load(0, "id\n123\n")
	s.sql(fmt.Sprintf(`CREATE ROLE %s LOGIN PASSWORD '%s'; GRANT USAGE ON SCHEMA %[1]s TO %[1]s; GRANT INSERT ON t TO %[1]s;
		GRANT SELECT, INSERT, UPDATE ON clinkctl_metadata, clinkctl_commits TO %[1]s`, s.schema, password))
	n.url = func(address string) string { return strings.Replace(s.url(address), "clink:", s.schema+":", 1) }
	const codes = "id\n0123\n"
	n.load(65, codes).Says("--on-schema-change evolve --type id:string")
	_, statement, _ := strings.Cut(n.load(64, codes, evolve, "--type=id:string").Err, "ask an administrator to run: ")
	statement, _, _ = strings.Cut(statement, "\n")
	s.sql(statement)
	n.load(0, codes)
	n.assertRows("id", "0123", "123")
}

// nestedAsWritten checks the runs that create a table and add a column against a later one.
func nestedAsWritten(n *nightly) {
	const value = `[{"p": 1.5, "at": "2026-10-25T00:30:00+02:00"}, {"k": 1}]`
	n.load(0, `{"id":1,"u":`+value+`}`)
	n.assertRows("u", value)
	for _, id := range []string{"2", "3"} {
		n.load(0, `{"id":`+id+`,"u":`+value+`,"v":`+value+`}`, "--on-schema-change=add", "--where=id > 0")
	}
	n.assertRows("coalesce(v, u)", value, value, value)
}
