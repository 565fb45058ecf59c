//go:build integration

package changes_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestBinlogDoctorChecksIndexPrivilege(t *testing.T) {
	t.Parallel()
	j := newManyTables(t, onMariaDB, 2)
	j.from.query("CREATE INDEX by_n ON t0 (n)")
	user := j.restrictDestination()

	suggestions := func(want int, flags ...string) []string {
		t.Helper()
		out := j.call("doctor", flags...).Exits(0, "").Out
		grants := regexp.MustCompile("GRANT INDEX .*;").FindAllString(out, -1)
		if len(grants) != want {
			t.Fatalf("want %d grants in:\n%s", want, out)
		}
		return grants
	}

	suggestions(0, "--set=keep_definitions=false")
	j.to.query(suggestions(1)[0])
	suggestions(0)
	j.run(asMirror).Exits(0, "").Says("created the source's indexes")

	// The privilege may also come from a role.
	preposition := "TO"
	if strings.Contains(j.to.query("SELECT VERSION()")[0], "MariaDB") {
		preposition = "FOR"
	}
	j.to.query(fmt.Sprintf("REVOKE INDEX ON %[1]s.* FROM %[1]s; CREATE ROLE r%[1]s; GRANT INDEX ON %[1]s.* TO r%[1]s;"+
		"GRANT r%[1]s TO %[1]s; SET DEFAULT ROLE r%[1]s %s %[1]s", user, preposition))
	suggestions(0)
}

func TestBinlogDoctorChecksAlterPrivilege(t *testing.T) {
	t.Parallel()
	j := newManyTables(t, onMariaDB, 2)
	user := j.restrictDestination()
	j.to.query(fmt.Sprintf("REVOKE ALTER ON %[1]s.* FROM %[1]s", user))
	j.run(asMirror).Exits(0, "")

	grant := regexp.MustCompile("GRANT ALTER .*;").FindString(j.call("doctor").Exits(0, "").Out)
	if grant == "" {
		t.Fatal("doctor does not suggest the privilege")
	}
	j.to.query(grant)
	j.from.query("ALTER TABLE t0 DROP PRIMARY KEY, ADD PRIMARY KEY (id, n)")
	j.run(asMirror).Exits(0, "")
}

func TestBinlogIndexesNeedNoConnectionPerTable(t *testing.T) {
	t.Parallel()
	const tables = 30
	j := newManyTables(t, onMariaDB, tables)
	j.from.query(forTables(tables, "CREATE INDEX by_n ON TABLE_NAME (n)"))
	proxy := j.proxy("COPY")

	j.run(asMirror).Exits(0, "").Says("indexes=30")
	if got := proxy.Counts().Connections; got >= tables {
		t.Errorf("%d tables took %d connections", tables, got)
	}
}
