//go:build integration

package changes_test

import (
	"fmt"
	"os"
	"strings"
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
		r := j.sync("--quiet")
		for line := range strings.Lines(r.Out + r.Err) {
			if !strings.Contains(line, "is in memory (tmpfs)") { // where the test's files may be
				t.Errorf("printed %s", line)
			}
		}
		must(t, os.RemoveAll(j.Path("state")))
	}
}

func TestNewPolicyStopsAKeylessReplaceUnderAnyUser(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)", toMirror)
	j.WriteFile("shop.yaml", `{source: {path: "env:SOURCE", tables: "public.*"}, sinks: [{to: "env:MIRROR", table: "{table}", mode: replace, create_table: true}]}`)
	j.call("run").Exits(0, "")
	user := j.source.name + "_a"
	j.source.exec("CREATE ROLE " + user + " LOGIN PASSWORD 'test-secret' IN ROLE pg_read_all_data, pg_write_all_data")
	j.Env["SOURCE"], j.Env["MIRROR"] = j.source.url(user), j.mirror.url(user)
	j.call("status", "--check", "--max-age", "1h").Exits(0, "")
	j.source.exec("ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (id = 1)")
	for range 2 {
		j.call("run").Exits(64, "").Says("row-level security may hide rows")
		j.LoseState()
	}
	j.assertMirrorHas("t", "TABLE t")
}
