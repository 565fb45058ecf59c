//go:build integration

package changes_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// mirrorChange is something that another user does to the mirror b between two runs.
type mirrorChange struct {
	code   string // SQL, or Python for Iceberg
	reason string // why it needs a copy, or "" if it needs none
}

// checkMirrorChanges makes the changes one after another. The source changes only before every other
// run, since a mirror must also be right after a run without changes.
func (j *tablePair) checkMirrorChanges(change func(code string), changes []mirrorChange) {
	j.T.Helper()
	j.run().Exits(0, "")
	for i, c := range changes {
		change(c.code)
		if i%2 == 0 {
			j.insert()
		}
		j.assertCopies(j.run(), c.reason)
		j.assertRows()
	}
	j.insert()
	j.assertCopies(j.run(), "")
}

// assertCopies checks that a run has copied b for a reason, and no other table.
func (j *tablePair) assertCopies(r harness.Result, reason string) {
	j.T.Helper()
	want := min(len(reason), 1)
	if got := strings.Count(r.Exits(0, "").Says(reason).Err, "copying a table again"); got != want {
		j.T.Fatalf("%d tables were copied, want %d: %s", got, want, r.Err)
	}
}

const (
	columnLost     = "column w was dropped or renamed"
	columnReplaced = "another column has taken the name"
	swapColumns    = "ALTER TABLE b RENAME COLUMN v TO x; ALTER TABLE b RENAME COLUMN w TO v; ALTER TABLE b RENAME COLUMN x TO w"
)

func TestChangedMirror(t *testing.T) {
	t.Parallel()
	common := []mirrorChange{
		{"ALTER TABLE b ADD theirs int", ""},
		{"ALTER TABLE b DROP w", columnLost},
		{"ALTER TABLE b RENAME COLUMN w TO kept", columnLost},
		{swapColumns, columnReplaced},
		{"ALTER TABLE b DROP theirs", ""},
	}
	own := map[string][]mirrorChange{
		onPostgres: {
			{"VACUUM FULL b", ""},
			{"ALTER TABLE b ALTER v TYPE bigint", ""},
			{"ALTER TABLE b DROP v; ALTER TABLE b ADD v int", columnReplaced},
			{"ALTER TABLE b RENAME TO old; CREATE TABLE b (LIKE old INCLUDING ALL)", "another table has taken its name"},
		},
		onMariaDB: {
			{"OPTIMIZE TABLE b", ""},
			{"ALTER TABLE b ADD leading_column int FIRST", ""},
			{"ALTER TABLE b DROP w; ALTER TABLE b ADD w int", columnReplaced},
		},
	}
	for server, changes := range own {
		t.Run(server, func(t *testing.T) {
			j := newTablePair(t, mirrorJob, sqlStoreOn(server), following)
			j.checkMirrorChanges(func(code string) { j.store.(sqlStore).query(code) }, append(common[:len(common):len(common)], changes...))
		})
	}
}

// MySQL cannot tell the new column from the old one, so the first run must remember what it has seen.
func TestMirrorColumnIsAddedByHand(t *testing.T) {
	j := newTablePair(t, mirrorJob, sqlStoreOn(onMariaDB), "on_schema_change: fail")
	j.run().Exits(0, "")
	mirror := j.store.(sqlStore)
	mirror.query("ALTER TABLE b DROP w")
	j.source.query("DELETE FROM b WHERE id = 1")
	j.run().Exits(64, "").Says("ADD COLUMN")
	mirror.query("ALTER TABLE b ADD w int")
	j.assertCopies(j.run(), columnLost)
	j.assertRows()

	mirror.query("ALTER TABLE b DROP w; ALTER TABLE b ADD w int AFTER id")
	j.source.query("DELETE FROM b")
	j.assertCopies(j.run(), columnReplaced)
	j.assertCopies(j.run(), "") // a copy without rows has repaired it too
}

// A restored dump has other IDs for the same columns.
func TestRestoredDumpOfMirror(t *testing.T) {
	j := newTablePair(t, mirrorJob, sqlStoreOn(onPostgres))
	var restore string
	for _, table := range []string{"b", "clinkctl_metadata"} {
		restore += strings.ReplaceAll("ALTER TABLE ? RENAME TO old; CREATE TABLE ? (LIKE old INCLUDING ALL); INSERT INTO ? TABLE old; DROP TABLE old;", "?", table)
	}
	j.checkMirrorChanges(func(code string) { j.store.(sqlStore).query(code) }, []mirrorChange{{restore, ""}})
}
