//go:build integration && unix

package changes_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

func TestFreshness(t *testing.T)       { freshnessLaws(t, onPostgres) }
func TestBinlogFreshness(t *testing.T) { freshnessLaws(t, onMariaDB) }

func freshnessLaws(t *testing.T, kind string) {
	t.Parallel()
	for name, law := range map[string]func(*testing.T, string){
		"states and times": freshnessFollowsTheSource,
		"backlog":          freshnessStopsWithABacklog,
		"restricted role":  freshnessIsOptional,
		"order of writes":  freshnessIgnoresStaleWrites,
	} {
		t.Run(name, func(t *testing.T) { law(t, kind) })
	}
}

// now returns the server's time as an SQL literal.
func (s side) now() string {
	return "'" + s.query(s.choose("SELECT now()", "SELECT UTC_TIMESTAMP(6)"))[0] + "'"
}

// expectFresh checks the names and states of the tables whose complete_until meets a condition.
func (s side) expectFresh(condition string, want ...string) {
	s.t.Helper()
	s.expect("SELECT table_name, state FROM clinkctl_freshness WHERE complete_until "+condition+" ORDER BY 1", want...)
}

// runFreshnessSetup runs the statements that a warning suggests.
func (s side) runFreshnessSetup(r harness.Result) {
	s.t.Helper()
	r.Says("cannot update clinkctl_freshness")
	s.query(regexp.MustCompile(`CREATE TABLE IF NOT EXISTS \S*clinkctl_freshness[^;]*;[^;]*;`).FindString(r.Err))
}

func freshnessFollowsTheSource(t *testing.T, kind string) {
	j := newManyTables(t, kind, 3)
	start := j.from.now()
	j.run(asMirror).Exits(0, "")
	copied := j.from.now()
	j.to.expectFresh("BETWEEN "+start+" AND "+copied, "t0 following", "t1 following", "t2 following")

	j.from.query("DROP TABLE t1")
	const flags = asMirror + " --exclude-tables t2"
	j.run(flags).Exits(4, "")
	idle := j.from.now()
	j.run(flags).Exits(4, "")
	j.to.expectFresh("BETWEEN "+idle+" AND "+j.from.now(), "t0 following")
	j.to.expectFresh("< "+copied, "t1 missing", "t2 excluded")

	// A second job shares the table, and stamps each row.
	second := strings.Fields("run --name second --from env:SOURCE --from-table t0 --to env:COPY --table stamped --create-table " +
		"--mode upsert --incremental changes" + j.from.choose(" --create-slot", ""))
	second = append(second, "--select", "*, __commit_time AS synced_at")
	j.Call(production.Wiring(), second...).Exits(0, "")
	j.from.query("UPDATE t0 SET n = 2")
	j.Call(production.Wiring(), second...).Exits(0, "")
	j.to.expect("SELECT job, n FROM clinkctl_freshness, stamped WHERE table_name = 'stamped' AND synced_at <= complete_until", "second 2")
	j.to.expect("SELECT count(*) FROM clinkctl_freshness WHERE table_schema = "+j.to.choose("'public'", "DATABASE()"), "4")
}

func freshnessStopsWithABacklog(t *testing.T, kind string) {
	j := newManyTables(t, kind, 1)

	// A job that copies in steps would pass the refused change, and report a paused copy instead.
	const flags = asMirror + " --commit run --set step_bytes=1 --set on_table_error=fail"
	j.run(flags).Exits(0, "")
	j.to.query("ALTER TABLE t0 ADD CHECK (n < 3)")

	j.from.query("UPDATE t0 SET n = 2")
	between := j.from.now()
	j.from.query("UPDATE t0 SET n = 3")
	j.run(flags).Exits(65, "")
	j.to.expectFresh("<= "+between, "t0 catching_up")
}

func freshnessIsOptional(t *testing.T, kind string) {
	j := newManyTables(t, kind, 1)
	j.run(asMirror).Exits(0, "")
	j.to.query("DROP TABLE clinkctl_freshness")

	user := j.to.query(j.to.choose("SELECT current_database()", "SELECT DATABASE()"))[0]
	j.to.query(fmt.Sprintf(j.to.choose(
		"CREATE USER %[1]s PASSWORD 'test-secret'; GRANT ALL ON ALL TABLES IN SCHEMA public TO %[1]s",
		"CREATE USER %[1]s IDENTIFIED BY 'test-secret'; GRANT ALL ON t0 TO %[1]s; GRANT ALL ON clinkctl_metadata TO %[1]s"), user))
	j.Env["COPY"] = strings.Replace(j.to.url, "//clink:", "//"+user+":", 1)

	j.from.query("UPDATE t0 SET n = 2")
	assertSilentOn(t, j.run(asMirror).Exits(0, ""), "clinkctl_freshness")
	j.to.expect("SELECT n FROM t0", "2")

	j.to.runFreshnessSetup(j.run(asMirror+" --resync t0").Exits(0, ""))
	j.run(asMirror).Exits(0, "")
	j.to.expectFresh("IS NOT NULL", "t0 following")
}

func freshnessIgnoresStaleWrites(t *testing.T, kind string) {
	const table = `it's a "T"; \`
	s := newMirrorServer(t, kind)
	at, err := s.backend.Expand(s.url, map[string]any{"table": "t", "mode": "upsert", "changes": true, "lock_timeout": "4s"}, 0)
	must(t, err)
	at, err = s.backend.TableSets.Member(at, "{table}", stage.SourceTable{Name: table})
	must(t, err)
	writer := s.backend.Tables.(features.FreshnessWriter)

	var f features.Freshness
	for _, write := range []struct {
		sequence                  string
		revision, takeovers, year int
		state                     features.MirrorState
		want                      string
	}{
		{"a", 4, 0, 2001, features.MirrorFollowing, "a following 2001"},
		{"a", 4, 0, 2002, features.MirrorFollowing, "a following 2002"},
		{"a", 5, 0, 0, features.MirrorIncomplete, "a incomplete 0"},
		{"a", 4, 0, 2003, features.MirrorFollowing, "a incomplete 0"},
		{"a", 6, 0, 2004, features.MirrorFollowing, "a following 2004"},
		{"b", 9, features.Unclaimed, 0, features.MirrorIncomplete, "a following 2004"},
		{"b", 1, 1, 0, features.MirrorWaiting, "b waiting 0"},
		{"b", 2, 1, 2005, features.MirrorFollowing, "b following 2005"},
		{"b", 5, features.Unclaimed, 0, features.MirrorPostponed, "b postponed 2005"},
		{"a", 8, 0, 2006, features.MirrorFollowing, "b postponed 2005"},
		{"b", 1, 0, 0, features.MirrorIncomplete, "b incomplete 0"},
		{"b", 2, 0, 2007, features.MirrorFollowing, "b following 2007"},
	} {
		f = features.Freshness{To: at.To, Job: write.sequence, SourceTable: table, State: write.state,
			Sequence: write.sequence, Revision: write.revision, Takeovers: write.takeovers}
		if write.year > 0 {
			f.CompleteUntil = time.Date(write.year, time.June, 1, 0, 0, 0, 0, time.UTC)
		}

		must(t, writer.WriteFreshness(t.Context(), at, []features.Freshness{f}))
		s.expect("SELECT job, state, coalesce(extract(year FROM complete_until), 0) FROM clinkctl_freshness", write.want)
	}
	s.expect("SELECT table_name FROM clinkctl_freshness WHERE table_name = source_table", table)

	holder := s.session()
	holder.run("BEGIN")
	holder.run("UPDATE clinkctl_freshness SET job = ''")
	if err := writer.WriteFreshness(t.Context(), at, []features.Freshness{f}); err == nil || errors.Is(err, stage.ErrRefused) {
		t.Errorf("a locked row gives %v, want a temporary error", err)
	}
	holder.run("ROLLBACK")
}

func TestFreshnessAfterATakeover(t *testing.T) {
	j := newJob(t, shopUsers, toMirror)
	j.Env["COPY"] = j.Env["MIRROR"]
	_, crm := j.addCRM(shopUsers)
	j.shop("run", "--mirror").Exits(0, "")
	crm("run", "--mirror --from-tables users --resync users").Exits(0, "")
	j.shop("run", "--mirror").Exits(4, "")

	mirror := side{t: t, kind: onPostgres, pg: j.mirror}
	mirror.expect("SELECT table_name, job, state FROM clinkctl_freshness ORDER BY 1", "orders shop following", "users crm following")
}

func TestFreshnessDoesNotJoinAPublication(t *testing.T) {
	t.Parallel()
	j := newManyTables(t, onPostgres, 1)
	j.to.query("CREATE PUBLICATION everything FOR ALL TABLES")
	r := j.run(asMirror).Exits(0, "")
	j.to.expect("SELECT to_regclass('clinkctl_freshness') IS NULL", "t")

	j.to.runFreshnessSetup(r)
	j.run(asMirror).Exits(0, "")
	j.to.expectFresh("IS NOT NULL", "t0 following")
}

func TestBinlogFreshnessOfAReplica(t *testing.T) {
	primary, replica := newPeer(t, 1), newPeer(t, 2)
	j := newBinlogJobOn(t, primary.host, twoTables, toMirror)
	application := j.binlog
	replica.catchUp(primary)
	j.moveTo(replica)
	j.run().Exits(0, "")

	application.query("UPDATE u SET n = 2")
	between := application.now()
	replica.replicate(primary)
	delay := forServer("CHANGE REPLICATION SOURCE TO SOURCE_DELAY", "CHANGE MASTER TO MASTER_DELAY")
	j.binlog.query("STOP REPLICA; " + delay + " = 3600; START REPLICA")
	application.query("UPDATE u SET n = 3")
	j.binlog.await("SELECT 1 FROM information_schema.processlist WHERE state LIKE 'Waiting until %DELAY%'")

	j.run().Exits(0, "")
	mirror := side{t: t, kind: onPostgres, pg: j.mirror}
	mirror.expectFresh("AT TIME ZONE 'UTC' <= "+between, "t following", "u following")
}
