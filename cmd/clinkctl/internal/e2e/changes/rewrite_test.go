//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

// prices has a column that was added with a default, whose catalog row any rewrite of the table changes.
const prices = `CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1);
	ALTER TABLE t ADD price numeric(10, 4) DEFAULT 1.2345`

func TestRewriteInsideAMigration(t *testing.T) {
	const multiply = "ALTER TABLE t ALTER price TYPE numeric(10, 4) USING price * 100"
	for name, transactions := range map[string][]string{
		"new default":   {"ALTER TABLE t ALTER price DROP DEFAULT; " + multiply + "; ALTER TABLE t ALTER price SET DEFAULT 500"},
		"same default":  {multiply + "; ALTER TABLE t ALTER price SET STATISTICS 10"},
		"no default":    {multiply + "; ALTER TABLE t ALTER price DROP DEFAULT"},
		"rounded":       {"ALTER TABLE t ALTER price TYPE numeric(10, 2); ALTER TABLE t ALTER price TYPE numeric(10, 4); ALTER TABLE t ALTER price SET DEFAULT 1"},
		"then a vacuum": {multiply + "; CLUSTER t USING t_pkey", "VACUUM FULL t"},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, prices, toMirror, toFiles)
			j.sync()
			j.source.exec(transactions...)
			j.repair(4, "was altered")
		})
	}
}

func TestVacuumFullOfAnAddedColumn(t *testing.T) {
	t.Run("with its default", func(t *testing.T) {
		j := newJob(t, prices, toFiles)
		j.sync()
		j.source.exec("VACUUM FULL t", "INSERT INTO t VALUES (2)")
		j.sync()
	})
	for name, sink := range map[string]string{"without a default, to a mirror": toMirror, "without a default, to files": toFiles} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, prices+"; ALTER TABLE t ALTER price DROP DEFAULT", sink)
			j.sync()
			j.source.exec("VACUUM FULL t", "INSERT INTO t VALUES (2, 2)")
			if sink == toMirror {
				j.sync().Says("copying a table again", "VACUUM FULL")
			} else {
				j.repair(4, "VACUUM FULL")
			}
			j.source.exec("VACUUM FULL t", "INSERT INTO t VALUES (3, 3)")
			if r := j.sync(); strings.Contains(r.Err, "copying a table again") {
				t.Errorf("the second VACUUM FULL also caused a copy: %s", r.Err)
			}
		})
	}
}

func TestPartitionRewrittenWhileDetached(t *testing.T) {
	j := newJob(t, `CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE middle PARTITION OF p DEFAULT PARTITION BY RANGE (id); CREATE TABLE leaf PARTITION OF middle DEFAULT;
		INSERT INTO p VALUES (1, 1)`, toMirror)
	j.sync()
	for child, parent := range map[string]string{"leaf": "middle", "middle": "p"} {
		j.source.exec(strings.NewReplacer("CHILD", child, "PARENT", parent).Replace(`ALTER TABLE PARENT DETACH PARTITION CHILD;
			ALTER TABLE CHILD ALTER n TYPE int USING n * 100; ALTER TABLE PARENT ATTACH PARTITION CHILD DEFAULT`))
		j.sync().Says("copying a table again", "detached")
	}
}
