//go:build integration

package changes_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// restrictDestination gives the job a user who may create and fill tables, and returns its name.
func (j *remoteJob) restrictDestination() string {
	user := j.to.query(j.to.choose("SELECT current_database()", "SELECT DATABASE()"))[0]
	j.to.query(fmt.Sprintf(j.to.choose(
		"CREATE USER %[1]s PASSWORD 'test-secret'; GRANT CREATE ON SCHEMA public TO %[1]s",
		"CREATE USER %[1]s IDENTIFIED BY 'test-secret'; GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON %[1]s.* TO %[1]s"), user))
	j.Env["COPY"] = strings.Replace(j.to.url, "//clink:", "//"+user+":", 1)
	return user
}

func TestDoctorChecksConnectionLimit(t *testing.T)       { doctorChecksConnectionLimit(t, onPostgres) }
func TestBinlogDoctorChecksConnectionLimit(t *testing.T) { doctorChecksConnectionLimit(t, onMariaDB) }

func doctorChecksConnectionLimit(t *testing.T, kind string) {
	t.Parallel()
	j := newManyTables(t, kind, 1)
	setLimit := "ALTER USER " + j.restrictDestination() + j.to.choose(" CONNECTION LIMIT ", " WITH MAX_USER_CONNECTIONS ")

	// A busy server may still count a closed connection, and then reports the limit itself.
	j.to.query(setLimit + "1")
	out := j.call("doctor").Exits(4, "").Out
	if !regexp.MustCompile("only one connection|too many connections|max_user_connections").MatchString(out) {
		t.Errorf("the limit is not reported:\n%s", out)
	}

	j.to.query(setLimit + "6")
	j.call("doctor").Exits(0, "")
}
