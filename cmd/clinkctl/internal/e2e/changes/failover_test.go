//go:build integration && unix

package changes_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestServerWithStandbys(t *testing.T) {
	t.Parallel()
	s := newServer(t, "synchronous_standby_names = '*'", "synchronous_commit = local")
	j := newJobOn(t, s.host, plain, toMirror)
	setup := regexp.MustCompile(`one by one: (.*);`).FindStringSubmatch(j.call("doctor").Prints("list the standbys by name").Out)
	j.source.exec(strings.Split(setup[1], ";")...)
	assertFailover := func(want bool) {
		t.Helper()
		if got := j.source.value("SELECT to_jsonb(s) ->> 'failover' FROM pg_replication_slots s WHERE plugin = 'pgoutput' AND NOT temporary") == "true"; got != want {
			t.Errorf("failover is %t, want %t", got, want)
		}
	}
	hasFailover := j.source.hasVersion("17")
	assertFailover(hasFailover)
	restart := func() string {
		j.call("position", "--drop-slot", "--yes").Exits(0, "")
		return j.sync("--resync", "*").Err
	}
	j.sync()
	restart()
	assertFailover(hasFailover)
	if !hasFailover {
		return
	}

	j.source.exec("SELECT pg_create_physical_replication_slot('standby', true)")
	waitFor := func(slots string) {
		j.source.exec("ALTER SYSTEM SET synchronized_standby_slots = '" + slots + "'")
		s.sh(stop+" -m immediate", start) // a clean shutdown would wait for the standby
	}
	waitFor("standby")
	j.source.exec("UPDATE t SET n = 0")
	j.run().Exits(1, "").Says("a standby that is not connected")
	waitFor("")
	j.syncWithoutCopy()

	waitFor("standby")
	if warnings := restart(); !strings.Contains(warnings, "will not survive a failover") {
		t.Errorf("no warning: %s", warnings)
	}
	assertFailover(false)
}
