package upserts

import (
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func (d *database) sifting(key, csv string, flags ...string) []string {
	return d.job("t", key, csv, append(flags, "--on-constraint=reject", "--rejects-to", d.Path("bad"))...)
}

func TestRejectsViolatingPairs(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL, CHECK (v > 0)); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
	d.exits(65, d.sifting("id", "id,v,__row_kind\n1,,update_before\n9,9,insert\n1,-1,update_after\n")...).Says("in.csv:4", "cannot be rejected")
	d.exits(0, d.sifting("id", "id,v,__row_kind\n1,,update_before\n10,-1,update_after\n2,,delete\n4,-4,insert\n3,,update_before\n3,30,update_after\n",
		"--commit=checkpoint", "--checkpoint-rows=1")...)
	d.assertRejected("2 3 5")
	d.assert("SELECT * FROM t ORDER BY id", "1|1\n3|30")
	d.verifyPrints("job", "refused 3 rows")
}

func TestOnConstraintChecksOtherOptions(t *testing.T) {
	d := newDatabase(t, sqlite, checked)
	d.exits(64, d.job("t", "", "id\n1\n", "--on-constraint=reject")...).Says("rejects-to")
	d.exits(64, d.sifting("id", "id\n1\n", "--delete-missing")...).Says("delete")
	d.exits(64, d.sifting("", "id\n1\n", "--set=sinks.1.to="+d.Path("copy/"))...).Says("single sink")
	d.exits(64, "run", "--from", d.Path("in.csv"), "--to", d.Path("out")+"/", "--on-constraint=reject", "--rejects-to", d.Path("bad")).Says("not supported")
}

func TestTrialLeavesTheWriteLockFree(t *testing.T) {
	for name, server := range map[string]func(*testing.T) sqlServer{"journal": sqlite, "WAL": sqliteWithWAL} {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t, server, family+"; INSERT INTO parent VALUES (1, 0)")
			j := d.jointRun(time.Now())
			table := j.open(j.expand(map[string]any{"table": "child", "mode": "replace", "on_constraint": "reject"}))
			w, err := table.Stager.Open(t.Context(), runstate.Artifact{Run: j.run, Attempt: 1, Checkpoint: 1}, jointSchema)
			assertEqual(t, nil, err)

			refused, err := w.(stage.Sifter).Sift(t.Context(), staging{schema: jointSchema}.batch("1 1  2 7"))
			assertEqual(t, nil, err)
			assertEqual(t, 1, len(refused))
			assertEqual(t, int64(2), refused[0].Row)

			d.sql("INSERT INTO parent VALUES (2, 0)")
			assertEqual(t, nil, w.Discard(t.Context()))
			d.assert("SELECT (SELECT count(*) FROM parent), (SELECT count(*) FROM child)", "3|1")
		})
	}
}
