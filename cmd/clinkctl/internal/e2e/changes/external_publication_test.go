//go:build integration

package changes_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	// external is the quoted name of an administrator's publication.
	external = `"DBA's, \ ""feed"""`

	byID = `CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10); INSERT INTO p VALUES (1, 1)`
)

// newExternalJob returns a mirror that reads an administrator's publication as a read-only role.
func newExternalJob(t *testing.T, definition string) *job {
	j := newJob(t, plain, toMirror)
	if !j.source.hasVersion("15") {
		definition = strings.Replace(definition, "TABLES IN SCHEMA public", "ALL TABLES", 1)
	}

	role := j.source.name
	j.source.exec(byID, "CREATE PUBLICATION "+external+" "+definition,
		"CREATE ROLE "+role+" LOGIN REPLICATION PASSWORD 'test-secret' IN ROLE pg_read_all_data",
		"ALTER ROLE "+role+" SET default_transaction_read_only = on")
	j.Env["SOURCE"] = j.source.url(role)
	j.write(`tables: "public.*"`, "mirror: true", `publication: DBA's, \ "feed"`)
	return j
}

// expectCopied runs the job, and checks its rows and which tables it has copied again.
func (j *job) expectCopied(want ...string) {
	j.T.Helper()
	log := j.sync().Err

	var got []string
	for _, table := range []string{"p", "t", "u"} {
		if regexp.MustCompile(`table again, because.*public\.` + table + `\b`).MatchString(log) {
			got = append(got, table)
		}
	}
	if !slices.Equal(got, want) {
		j.T.Fatalf("copied %q, want %q: %s", got, want, log)
	}
}

func TestPublicationOfAllTables(t *testing.T) {
	j := newExternalJob(t, "FOR ALL TABLES")
	j.call("doctor").Exits(0, "").Prints("the job only reads")
	j.sync()

	j.source.exec("CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (1)", "DELETE FROM t WHERE id = 1",
		"CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (20); INSERT INTO p VALUES (2, 2), (11, 1)")
	j.expectCopied()

	j.source.exec("ALTER TABLE t SET UNLOGGED", "UPDATE t SET n = 0", "ALTER TABLE t SET LOGGED", "DELETE FROM v; DELETE FROM p")
	j.expectCopied("t")

	// A table outside the job does not fail its runs.
	j.source.exec("CREATE SCHEMA other; CREATE TABLE other.keyless (n int); CREATE UNLOGGED TABLE other.scratch (n int)")
	j.call("doctor").Exits(0, "").Prints("of these tables fail: other.keyless\n")

	// By default, no version publishes a generated column.
	j.source.exec("CREATE TABLE g (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED)")
	j.run().Exits(0, "").Says("the generated column twice is left out")
	j.source.exec("INSERT INTO g VALUES (1)")
	assertNoCopy(t, j.run())
	assertSettled(t, j.verify().Exits(0, ""))
}

func TestPublicationOfSchema(t *testing.T) {
	j := newExternalJob(t, "FOR TABLES IN SCHEMA public")
	j.source.exec("CREATE SCHEMA other; ALTER TABLE p1 SET SCHEMA other")
	j.sync()

	j.source.exec("GRANT SELECT ON t TO PUBLIC; ALTER TABLE u ADD note int; CREATE INDEX ON p (n)",
		"UPDATE t SET n = 1; UPDATE u SET note = 1; UPDATE p SET n = 2", "VACUUM (FULL, FREEZE) pg_depend")
	j.expectCopied()
	if !j.source.hasVersion("15") {
		return
	}

	j.source.exec("ALTER TABLE t SET SCHEMA other; ALTER TABLE p SET SCHEMA other", "UPDATE other.t SET n = 3; UPDATE other.p SET n = 3",
		"ALTER TABLE other.t SET SCHEMA public; ALTER TABLE other.p SET SCHEMA public")
	j.expectCopied("p", "t")

	j.source.exec("ALTER PUBLICATION "+external+" DROP TABLES IN SCHEMA public", "DELETE FROM u",
		"ALTER PUBLICATION "+external+" ADD TABLES IN SCHEMA public")
	j.expectCopied("p", "t", "u")
}

func TestTableMovesToUnpublishedSchema(t *testing.T) {
	j := newExternalJob(t, "FOR TABLES IN SCHEMA public")
	if !j.source.hasVersion("15") {
		return
	}
	j.write(`tables: "*.*"`, "mirror: true", `publication: DBA's, \ "feed"`)
	j.run().Exits(0, "")

	j.source.exec("CREATE SCHEMA other; ALTER TABLE u SET SCHEMA other")
	r := j.run().Exits(4, "").Says("table other.u: it is not published")
	if strings.Contains(r.Err, "is exported as") {
		t.Errorf("a postponed table is called exported: %s", r.Err)
	}

	j.source.exec("ALTER TABLE other.u SET SCHEMA public")
	j.run().Exits(0, "")
}

func TestPublicationOfListedTables(t *testing.T) {
	j := newExternalJob(t, "FOR TABLE t, u")
	refusal := j.run().Exits(4, "").Says("exclude").Err
	j.source.exec(regexp.MustCompile(`ALTER PUBLICATION ` + regexp.QuoteMeta(external) + `[^;]*`).FindString(refusal))
	j.sync()

	j.source.exec("VACUUM FULL t", "CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (20); INSERT INTO p VALUES (2, 2), (11, 1)")
	j.expectCopied()

	// A second job of the same name does not consume the first one's log.
	first := j.Env["MIRROR"]
	j.source.exec("DELETE FROM u")
	j.Env["MIRROR"] = newDatabase(t, j.source.host).url("clink")
	j.run("--state", j.Path("second")).Exits(64, "").Says("another --name or --slot")
	j.run("--state", j.Path("second"), "--slot", j.source.name).Exits(0, "")
	j.Env["MIRROR"] = first
	j.expectCopied()
}

func TestEditedDestinationLeavesNoSlotBehind(t *testing.T) {
	j := newExternalJob(t, "FOR ALL TABLES")
	j.sync()

	j.Env["MIRROR"] = newDatabase(t, j.source.host).url("clink")
	refusal := j.run("--state", j.Path("second")).Exits(64, "").Err
	j.source.exec("SET ROLE " + j.source.name + "; " + regexp.MustCompile(`SELECT pg_drop[^;]*`).FindString(refusal))
	j.run("--state", j.Path("second")).Exits(0, "")

	if got := j.source.value("SELECT count(*) FROM pg_replication_slots WHERE database = current_database()"); got != "1" {
		t.Errorf("the source has %s slots, want 1", got)
	}
}

func TestSuperuserLeavesExternalPublicationAlone(t *testing.T) {
	j := newJob(t, plain, toMirror)
	name := j.source.name
	j.source.exec("CREATE PUBLICATION "+name+" FOR TABLE t, u", "ALTER TABLE u DROP CONSTRAINT u_pkey")
	j.write(`tables: "public.t"`, "mirror: true", "slot: "+name, "publication: "+name)
	j.run().Exits(0, "")
	j.call("position", "--drop-slot", "--yes").Exits(0, "")

	if got := j.slots() + j.source.value("SELECT count(*) FROM pg_publication_tables"); got != "2" {
		t.Errorf("got the slots and published tables %q, want none and 2", got)
	}
}

func TestUnusablePublications(t *testing.T) {
	j := newExternalJob(t, "FOR ALL TABLES WITH (publish = 'insert')")
	j.run().Exits(64, "").Says("must publish inserts, updates")
	j.run("--set", "publication=missing").Exits(64, "").Says("has no publication")
	if j.slots() != "" {
		t.Error("a refused job has left a slot")
	}

	// With the name of the slot, a publication of all tables needs no setting.
	j.source.exec("CREATE PUBLICATION " + j.source.name + " FOR ALL TABLES")
	j.write(`tables: "public.*"`, "mirror: true", "slot: "+j.source.name)
	j.sync()
}
