//go:build integration

package upserts

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/stage"
)

func newJointDatabase(t *testing.T, setUp string) *database {
	d := newDatabase(t, mysql, setUp)
	d.restrict("SELECT, INSERT, UPDATE, DELETE, CREATE")
	return d
}

func TestMySQLJointCommitSurvivesLostConnection(t *testing.T) {
	t.Parallel()
	for name, action := range map[string]tcpproxy.Action{"Request": tcpproxy.DropRequest, "Reply": tcpproxy.DropReply} {
		t.Run(name, func(t *testing.T) {
			j := newJointDatabase(t, family).jointRun(time.Now()).addFamily("1")
			assertEqual(t, nil, j.load())
			j.assert(familyRows, "9|9|0")
			fired := j.proxy.Once(action, func(request []byte) bool { return strings.Contains(string(request), "COMMIT") })
			assertEqual(t, nil, errors.Join(j.commit(), j.commit()))
			assertEqual(t, true, fired())
			j.assert(familyRows, "1|1|1")
			removed, known, err := features.Of(j.loads[0].Table).Replacer.Removed(t.Context(), j.run)
			assertEqual(t, "1 true <nil>", fmt.Sprint(removed, known, err))
		})
	}
}

func TestMySQLJointTransactionOutlastsIdleLimit(t *testing.T) {
	d := newJointDatabase(t, family)
	j, waiter := d.jointRun(time.Now()), d.jointRun(time.Now())
	j.lockTimeout, waiter.lockTimeout = "4s", "3s" // the first is idle for longer than half of its own
	assertEqual(t, nil, j.addFamily("1").load())
	assertEqual(t, nil, os.RemoveAll(j.Path("spool"))) // so that a replay would fail
	assertError(t, waiter.addFamily("2").load(), stage.ErrBusy, "lock_timeout")
	assertEqual(t, nil, j.commit())
	j.assert(familyRows, "1|1|1")
}

func TestMySQLJointReplayByTwoProcesses(t *testing.T) {
	j := newJointDatabase(t, family).jointRun(time.Now()).addFamily("1").loadAndLose()
	other := j.jointRun(time.Now())
	other.loads = j.loads
	var both errgroup.Group
	both.Go(j.commit)
	both.Go(other.commit)
	assertEqual(t, nil, both.Wait())
	j.assert(familyRows, "1|1|1")
}

func TestMySQLJointRejectedRow(t *testing.T) {
	jointRejectedRow(newJointDatabase(t, family), "to_parent")
}

func TestMySQLJointSelfReference(t *testing.T) { jointSelfReference(newJointDatabase(t, staff)) }

func TestMySQLJointOrder(t *testing.T) {
	d := newJointDatabase(t, family+`; CREATE TABLE a (id int PRIMARY KEY, ref int);
		CREATE TABLE b (id int PRIMARY KEY, ref int, CONSTRAINT to_a FOREIGN KEY (ref) REFERENCES a (id));
		ALTER TABLE a ADD CONSTRAINT to_b FOREIGN KEY (ref) REFERENCES b (id)`)
	jointOrder(d, "to_parent", "to_a", "to_b")
}

func TestMySQLJointSharesConnections(t *testing.T) {
	d := newJointDatabase(t, "DO 0")
	d.sql("ALTER USER " + d.schema + " WITH MAX_USER_CONNECTIONS 7")
	var connections atomic.Int64
	d.proxy.Intercept(func(request []byte) tcpproxy.Action {
		connections.Add(int64(strings.Count(string(request), "SET sql_mode")))
		return tcpproxy.Forward
	})
	j := d.jointRun(time.Now())
	modes := []string{"append", "replace", "upsert"}
	j.loads = make([]features.TableLoad, 60)
	var opening errgroup.Group
	opening.SetLimit(8)
	for i := range j.loads {
		opening.Go(func() error {
			j.loads[i] = j.stageRows(j.member(fmt.Sprint("T.", i), map[string]any{"mode": modes[i%3], "create_table": true}), "1 2")
			return nil
		})
	}
	assertEqual(t, nil, errors.Join(opening.Wait(), j.load(), j.commit()))
	if n := connections.Load(); n > 10 {
		t.Errorf("%d connections were opened", n)
	}
	d.assert("SELECT * FROM `T.57` UNION ALL SELECT * FROM `T.58` UNION ALL SELECT * FROM `T.59`", "1|2\n1|2")
	d.assert(`SELECT group_concat(column_key, is_nullable ORDER BY ordinal_position) FROM information_schema.columns
		WHERE table_schema = database() AND table_name IN ('T.0', 'T.1', 'T.2') GROUP BY table_name ORDER BY table_name`, "YES,YES\nPRINO,NO\nPRINO,NO")
}
