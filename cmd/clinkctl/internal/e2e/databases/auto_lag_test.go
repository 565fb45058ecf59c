package databases

import (
	"slices"
	"testing"
	"time"
)

// withLag returns a copy of the job with another lag.
func (j cursorJob) withLag(lag string) *cursorJob {
	j.args = slices.Clone(j.args)
	j.args[slices.Index(j.args, "--lag")+1] = lag
	return &j
}

func testAutoLag(t *testing.T, db *database) {
	now := time.Now().UTC()
	db.insertAt(1, now.Add(-6*time.Minute))
	db.insertAt(2, now.Add(-4*time.Minute))

	// An integer does not wait, and keeps its position when the lag changes.
	byID := db.cursorJob("id", "auto")
	byID.run("1 2").Prints("if rows get their IDs as they are written")
	db.insertAt(3, now)
	byID.withLag("0s").run("1 2 3")
	db.insertAt(4, now)
	byID.run("1 2 3 4")

	byTime := db.cursorJob("at", "auto", "--cursor-zone", "UTC")
	for range 2 { // with a commit, and without
		byTime.run("1").Prints(`"code": "held_rows"`, "3 rows held back for a later run", "5m0s")
	}
	byTime.withLag("2m").run("1 2").Prints("2 rows held back for a later run")
	byTime.run("1 2").Prints("2 rows held back for a later run")
}
