//go:build integration

package changes_test

import (
	"fmt"
	"os"
	"testing"
)

func TestRotatedUser(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)", toMirror, toFiles)
	j.sync()
	for night, user := range []string{j.source.name + "_a", "clink", j.source.name + "_b"} {
		if user != "clink" {
			j.source.exec("CREATE ROLE " + user + " LOGIN REPLICATION PASSWORD 'test-secret' IN ROLE pg_read_all_data")
		}
		j.Env["SOURCE"] = j.source.url(user)
		j.source.exec(fmt.Sprintf("INSERT INTO t VALUES (%d)", night+1))
		if r := j.sync("--quiet"); r.Out+r.Err != "" {
			t.Errorf("printed %s%s", r.Out, r.Err)
		}
		must(t, os.RemoveAll(j.Path("state")))
	}
}
