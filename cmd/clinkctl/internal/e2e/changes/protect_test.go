//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

const dropKey = "ALTER TABLE t DROP CONSTRAINT t_pkey"

// installTrigger runs the statements that doctor prints.
func (j *job) installTrigger() {
	j.T.Helper()
	_, statements, _ := strings.Cut(j.call("doctor", "--create-slot").Exits(0, "").Prints("fail until the next run").Out, "have a superuser run: ")
	statements, _, _ = strings.Cut(statements, "\n")
	j.source.exec(statements)
	j.call("doctor", "--create-slot").Exits(0, "").Prints("unpublishes a table that loses its key")
}

func (j *job) assertUnwritable() {
	j.T.Helper()
	if _, err := j.source.try("UPDATE t SET n = 0"); err == nil {
		j.T.Fatal("the server allows the update")
	}
}

func TestRunMakesTablesWritable(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		migration string
		prepare   func(*job)
		code      int
		full      string
	}{
		"no key":            {dropKey, func(*job) {}, 64, ""},
		"deferrable key":    {dropKey + "; ALTER TABLE t ADD PRIMARY KEY (id) DEFERRABLE", func(j *job) { j.write(allTables, setIdentity) }, 64, "t"},
		"another problem":   {dropKey + "; CREATE UNLOGGED TABLE v (id int PRIMARY KEY)", func(j *job) { j.write(allTables, setIdentity) }, 64, "t"},
		"no longer matched": {dropKey, func(j *job) { j.write(`tables: "u*"`, setIdentity) }, 0, ""},
		"no table matches":  {dropKey, func(j *job) { j.write(`tables: "nothing*"`) }, 64, ""},
		"no destination":    {dropKey, func(j *job) { j.mirror.exec("ALTER TABLE clinkctl_metadata RENAME name TO other") }, 64, ""},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, plain, toMirror)
			j.run().Exits(0, "")
			j.source.exec(test.migration)
			test.prepare(j)
			j.assertUnwritable()
			j.call("run").Exits(test.code, "")
			j.assertFull(test.full)
			j.source.exec("UPDATE t SET n = 0; DELETE FROM t WHERE id = 1")
		})
	}
}

func TestOnlyTableLosesItsKey(t *testing.T) {
	j := newJob(t, plain, `{to: "env:MIRROR", table: t, mode: upsert, create_table: true}`)
	j.write("table: t")
	j.run().Exits(0, "")
	j.source.exec(dropKey)
	j.run().Exits(64, "")
	j.source.exec("UPDATE t SET n = 0")
}

func TestUnpublishedTableIsCopiedWhenItReturns(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.sync()
	j.source.exec(dropKey)
	j.call("doctor").Prints("makes the application's updates and deletes of public.t fail")
	j.verify()
	j.assertUnwritable()
	j.run().Exits(64, "").Says("removed a table from the publication")
	j.source.exec("UPDATE t SET n = 9", "ALTER TABLE t ADD PRIMARY KEY (id)")
	j.run().Exits(0, "").Says("copying a table again")
	j.assertEqual()
}

func TestJobThatMayNotUnpublish(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.sync()
	j.useReader()
	j.write(`tables: "u*"`)
	j.source.exec(dropKey, "UPDATE u SET n = 5")
	r := j.call("run", "--quiet").Exits(4, "")
	if got := j.mirror.value("SELECT DISTINCT n FROM u"); got != "5" {
		t.Errorf("the other table has %s", got)
	}
	j.source.execSuggested(r.Err[strings.LastIndex(r.Err, "the job's publication"):])
	j.source.exec("UPDATE t SET n = 0")
	j.call("run").Exits(0, "")
}

func TestJobLeavesAnotherPublicationAlone(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.sync()
	j.source.exec(dropKey)
	j.sinks = []string{toFiles}
	j.write(`tables: "u*"`)
	j.run().Exits(64, "")
	j.assertUnwritable()
}

func TestFullIdentityForAllTables(t *testing.T) {
	j := newJob(t, plain+"CREATE TABLE indexed (id int NOT NULL); CREATE UNIQUE INDEX i ON indexed (id); ALTER TABLE indexed REPLICA IDENTITY USING INDEX i", toMirror)
	j.sync()
	j.call("doctor").Exits(0, "").Prints("set_replica_identity: all")
	j.write(allTables, "set_replica_identity: all")
	j.syncWithoutCopy()
	j.assertFull("t u")
	j.call("doctor").Exits(0, "").Prints("this concerns public.indexed")
	j.source.exec(dropKey + "; UPDATE t SET n = 0; ALTER TABLE t ADD PRIMARY KEY (id)")
	j.sync()
	j.write(allTables, "set_replica_identity: some")
	j.run().Exits(64, "").Says("true, false or all")
}

func TestEventTriggerUnpublishes(t *testing.T) {
	j := newJob(t, plain+"CREATE TYPE k AS ENUM ('a'); CREATE TABLE v (id k PRIMARY KEY, n int); CREATE TABLE w (id k PRIMARY KEY, n int)", toMirror)
	j.sync()
	j.installTrigger()
	role := j.source.name
	j.source.exec("CREATE ROLE " + role + "; GRANT CREATE ON SCHEMA public TO " + role + "; ALTER TABLE t OWNER TO " + role)
	j.source.exec("SET session_replication_role = replica; SET ROLE " + role + "; " + dropKey + "; UPDATE t SET n = 7; ALTER TABLE t ADD PRIMARY KEY (id)")
	j.source.exec("DROP TYPE k CASCADE; UPDATE v SET n = 1; UPDATE w SET n = 1; DROP TABLE v, w") // two tables at once
	j.run().Exits(4, "").Says("removed from the publication", "public.v: the source no longer has it")
	j.compareSnapshots()
}
