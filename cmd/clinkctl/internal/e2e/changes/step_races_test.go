//go:build integration

package changes_test

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const racedTable = `CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, note varchar(250));
	INSERT INTO t WITH RECURSIVE s (i) AS (SELECT 1 UNION SELECT i + 1 FROM s WHERE i < 400) SELECT i, i, repeat('x', 250) FROM s`

func TestMigrationBeforeTheSnapshotOfAStep(t *testing.T) {
	t.Parallel()
	for name, migration := range map[string]string{
		"nullable": "ALTER TABLE t ALTER n DROP NOT NULL; UPDATE t SET n = NULL WHERE id = 300",
		"key":      "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, n); INSERT INTO t VALUES (1, 2)",
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, racedTable, toMirror)
			j.migrateInSecondStep("CREATE_REPLICATION_SLOT", func() error {
				_, err := j.source.try(migration)
				return err
			})
		})
	}
}

func TestBinlogMigrationBeforeTheSnapshotOfAStep(t *testing.T) {
	t.Parallel()
	for name, migration := range map[string]string{
		"nullable": "ALTER TABLE t MODIFY n int; UPDATE t SET n = NULL WHERE id = 300",
		"key":      "ALTER TABLE t DROP PRIMARY KEY, ADD PRIMARY KEY (id, n); INSERT INTO t VALUES (1, 2, '')",
	} {
		t.Run(name, func(t *testing.T) {
			j := newBinlogJob(t, racedTable, toMirror)
			j.Env["SOURCE"] += "?ssl-mode=disabled"
			j.migrateInSecondStep("CONSISTENT SNAPSHOT", func() error {
				_, err := j.binlog.mysql.Exec(migration)
				return err
			})
		})
	}
}

// migrateInSecondStep runs a copy in steps, and calls migrate just before the source receives the request
// for the second snapshot. By then, the step has listed its tables. The one command must finish the copy.
func (j *job) migrateInSecondStep(snapshotRequest string, migrate func() error) {
	proxy := tcpproxy.Start(j.T, "127.0.0.1:0", j.source.host)
	j.Env["SOURCE"] = strings.Replace(j.Env["SOURCE"], j.source.host, proxy.Addr, 1)
	j.write(`tables: "*"`, "mirror: true", "step_bytes: 64KiB")

	var snapshots atomic.Int32
	proxy.Intercept(func(request []byte) tcpproxy.Action {
		if bytes.Contains(request, []byte(snapshotRequest)) && snapshots.Add(1) == 2 {
			if err := migrate(); err != nil {
				j.T.Errorf("the migration has failed: %v", err)
			}
		}
		return tcpproxy.Forward
	})

	j.run().Exits(0, "")
	if snapshots.Load() < 2 {
		j.T.Fatal("the copy had no second step")
	}
	j.compareSnapshots()
}
