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
	const keep = "--set=keep_definitions=true"
	j := newManyTables(t, onMariaDB, 2)
	j.from.query("CREATE INDEX by_n ON t0 (n)")
	user := j.restrictDestination()

	suggestions := func(want int, flags ...string) []string {
		t.Helper()
		out := j.doctor(flags...).Exits(0, "").Out
		grants := regexp.MustCompile("GRANT INDEX .*;").FindAllString(out, -1)
		if len(grants) != want {
			t.Fatalf("want %d grants in:\n%s", want, out)
		}
		return grants
	}

	suggestions(0)
	j.to.query(suggestions(1, keep)[0])
	suggestions(0, keep)
	j.run(asMirror+" "+keep).Exits(0, "").Says("created the source's indexes")

	// The privilege may also come from a role.
	preposition := "TO"
	if strings.Contains(j.to.query("SELECT VERSION()")[0], "MariaDB") {
		preposition = "FOR"
	}
	j.to.query(fmt.Sprintf("REVOKE INDEX ON %[1]s.* FROM %[1]s; CREATE ROLE r%[1]s; GRANT INDEX ON %[1]s.* TO r%[1]s;"+
		"GRANT r%[1]s TO %[1]s; SET DEFAULT ROLE r%[1]s %s %[1]s", user, preposition))
	suggestions(0, keep)
}
