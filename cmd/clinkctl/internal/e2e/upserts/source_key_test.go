package upserts

import (
	"fmt"
	"testing"
)

func TestUpsertTakesSourceKey(t *testing.T) {
	m := newMirror(t, sqlite, "CREATE TABLE t (line int, ord int, v int, PRIMARY KEY (ord, line))", "INSERT INTO t VALUES (1, 1, 1), (2, 1, 2)")
	m.WriteFile("job.yaml", fmt.Sprintf("source: {path: 'env:SOURCE', table: %s.t}\nsinks: [{to: 'env:TARGET', table: %s.t, mode: upsert}]\n", m.source.schema, m.schema))
	job := m.Path("job.yaml")
	m.exits(0, "doctor", job)
	m.exits(0, "run", job, "--key", "a", "--primary-key", "ord,line")
	m.source.sql("UPDATE t SET v = 7 WHERE line = 2")

	// Without the flag it is the same job, so the key is committed.
	m.exits(0, "run", job, "--key", "a")
	m.assert("SELECT sum(v) FROM t", "3")
	m.exits(0, "run", job, "--key", "b")
	m.assert("SELECT sum(v) FROM t", "8")
	m.exits(0, "verify", job, "--key", "b")
	m.exits(0, "status", job, "--check")
}

func TestUpsertTakesDestinationKey(t *testing.T) { destinationKeySuite(t, sqliteWithWAL) }

func destinationKeySuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	t.Run("File", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (line int, ord int, v int, PRIMARY KEY (ord, line)); INSERT INTO t VALUES (1, 1, 0)")
		job := d.job("t", "", "ORD,line,v\n1,1,5\n1,2,6\n", "--mode=upsert")
		d.exits(0, as("plan", job)...).Prints("- ord\n")
		d.exits(0, append(as("plan", job), "--summary")...).Prints("Primary key: ORD, line")
		d.exits(0, as("doctor", job)...)
		d.exits(0, job...)
		d.assert("SELECT sum(v) FROM t", "11")

		d.loseState()
		d.exits(0, append(job, "--primary-key=ord,line")...).Prints("already")
		d.exits(64, d.job("t", "", "ord,v\n1,1\n", "--mode=upsert")...).Says(`"line" is not exported`, "--primary-key")
	})
	t.Run("NoKey", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id int); CREATE TABLE s (n int PRIMARY KEY, id int)")
		tables := []string{"run", "--from", d.to, "--to", d.to, "--table", d.schema + ".t", "--mode=upsert", "--select=id"}
		d.exits(64, append(tables, "--from-table", d.schema+".s")...).Says("(n) is not exported unchanged, and the destination table has none", "--primary-key")
		d.exits(64, append(tables, "--from-table", d.schema+".t")...).Says(".t has none, and the destination table has none")
		d.exits(64, d.job("t", "", "id\n1\n", "--mode=upsert")...).Says("the destination table has none", "--primary-key")

		job := d.job("absent", "", "id\n1\n", "--mode=upsert", "--create-table")
		d.exits(64, job...).Says("does not exist", "--primary-key")
		d.exits(4, as("doctor", job)...).Prints("does not exist", "primary_key")
		d.exits(0, append(job, "--primary-key=id")...)
		d.exits(0, job...).Prints("already")
	})

	for name, c := range map[string]struct{ source, destination, want, says string }{
		"SourceHasNone":     {source: "", destination: ", PRIMARY KEY (code)", want: "1|7|new"},
		"SourceKeyIsUnique": {source: ", PRIMARY KEY (id)", destination: ", PRIMARY KEY (code), UNIQUE (id)", want: "1|7|new\n2|8|old"},
		"OtherKey":          {source: ", PRIMARY KEY (id)", destination: ", PRIMARY KEY (code)", says: "no unique index"},
		"PartOfSourceKey":   {source: ", PRIMARY KEY (id, code)", destination: ", PRIMARY KEY (code)", says: "no unique index"},
	} {
		t.Run(name, func(t *testing.T) {
			const table = "CREATE TABLE %s (id int, code int, v varchar(9)%s);"
			rows := "INSERT INTO s VALUES (1, 7, 'new'); INSERT INTO t VALUES (2, 7, 'old')"
			if name == "SourceKeyIsUnique" {
				rows = "INSERT INTO s VALUES (1, 7, 'new'); INSERT INTO t VALUES (1, 9, 'old'), (2, 8, 'old')"
			}
			d := newDatabase(t, server, fmt.Sprintf(table, "s", c.source)+fmt.Sprintf(table, "t", c.destination)+rows)
			job := []string{"run", "--from", d.to, "--from-table", d.schema + ".s", "--to", d.to, "--table", d.schema + ".t", "--mode=upsert"}

			if c.want == "" {
				d.exits(64, job...).Says(c.says)
				return
			}
			d.exits(0, job...).Says(c.says)
			d.assert("SELECT * FROM t ORDER BY id", c.want)
		})
	}
}
