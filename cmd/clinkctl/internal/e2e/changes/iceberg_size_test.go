//go:build integration && !slim

package changes_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// usage is the number and size of some files.
type usage struct{ files, bytes int64 }

// usage returns that of the lake by kind of file.
func (c icebergCopier) usage() map[string]usage {
	kinds := map[string]usage{}
	must(c.T, filepath.WalkDir(c.Path("lake/shop"), func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		kind := strings.TrimPrefix(filepath.Ext(name), ".")
		if strings.Contains(name, "/_clinkctl/") {
			kind = "records"
		}
		info, err := d.Info()
		if err == nil {
			kinds[kind] = usage{kinds[kind].files + 1, kinds[kind].bytes + info.Size()}
		}
		return err
	}))
	return kinds
}

// change has the job mirror one small change of table t.
func (c icebergCopier) change() {
	c.T.Helper()
	c.from.pg.exec(fmt.Sprintf("UPDATE t SET n = n + 1 WHERE id %% 10000 IN (SELECT (%d * 37 + i * 1667) %% 10000 FROM generate_series(0, 5) i) OR id = 1", c.night))
	c.run().Exits(0, "")
}

// later runs a command as if some time had passed.
func (c icebergCopier) later(d time.Duration, args ...string) harness.Result {
	w := production.Wiring()
	w.Now = func() time.Time { return time.Now().Add(d) }
	return c.Call(w, args...)
}

const (
	busyAndIdle = `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1); CREATE TABLE idle (id int PRIMARY KEY); INSERT INTO idle VALUES (1), (2);`
	week        = 7 * 24 * time.Hour
)

func TestIcebergMirrorStaysSmall(t *testing.T) {
	c := newIcebergCopier(t, mirroringWholeRows, busyAndIdle)
	c.run().Exits(0, "")
	c.from.query("DELETE FROM idle WHERE id = 2")
	for range 25 { // with two compactions
		c.change()
	}
	const snapshots = `print(len(t.snapshots()), len(t.metadata.metadata_log))`
	if got := c.usage()["json"].files; got > 11+6 || !strings.HasSuffix(c.python("t", snapshots), " 10") {
		t.Errorf("the tables have %d metadata files", got)
	}
	c.later(week, c.arguments("run")...).Exits(0, "").Prints("up to date")
	for _, table := range []string{"t", "idle"} {
		if got := c.python(table, snapshots); !strings.HasPrefix(got, "1 ") {
			t.Errorf("after an idle week, table %s has the snapshots and log entries %s", table, got)
		}
	}
	c.assertFollowed()
}

func TestIcebergMirrorPrunes(t *testing.T) {
	for name, tables := range map[string]string{"many": "--from-tables public.* --table shop.{table}", "one": "--from-table t --table shop.t"} {
		t.Run(name, func(t *testing.T) {
			c := newIcebergCopier(t, mirroringWholeRows, busyAndIdle)
			c.flags = strings.Replace(c.flags, "--from-tables public.* --table shop.{table}", tables, 1)
			c.run().Exits(0, "")
			c.change()
			must(t, os.CopyFS(c.Path("old-state"), os.DirFS(c.Path("state"))))
			for range 5 {
				c.change()
			}
			gc := []string{"gc", "copy", "--prune", "--keep-journals=1d"}
			if out := c.Call(production.Wiring(), append(gc, "--yes")...).Exits(0, "").Out; strings.Contains(out, "records") {
				t.Errorf("gc has pruned recent records:\n%s", out)
			}
			c.later(week, gc...).Prints("records", "runs up to")
			c.later(week, append(gc, "--yes")...).Exits(0, "")
			if marks, _ := filepath.Glob(c.Path("lake/shop/_clinkctl/*/.clinkctl/key-*")); len(marks) != 1 || c.usage()["records"].files > 13 {
				t.Errorf("%d records remain, of which these are marks: %v", c.usage()["records"].files, marks)
			}
			for _, command := range []string{"verify copy", "verify copy --deep", "history copy", "status --check", "gc copy --prune --yes"} {
				c.Call(production.Wiring(), strings.Fields(command)...).Exits(0, "")
			}
			c.Call(production.Wiring(), "verify", "copy", "--state", c.Path("old-state")).Exits(0, "")
			for _, state := range []string{"old-state", "new-state", "state"} {
				c.from.query("UPDATE t SET n = -n; INSERT INTO idle SELECT max(id) + 1 FROM idle")
				if r := c.Call(production.Wiring(), append(c.arguments("run"), "--state", c.Path(state))...).Exits(0, ""); strings.Contains(r.Err, "level=WARN") {
					t.Errorf("with the %s: %s", state, r.Err)
				}
				assertSettled(t, c.verify().Exits(0, ""))
			}
		})
	}
}
